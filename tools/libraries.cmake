# Finds what Oncesink is built on. Included by the top CMakeLists.txt.
#
# A library comes from the folder that an option names, else from tools/setup, else from the system.
# librdkafka never comes from the system, since it needs our patches. tools/library builds it if
# necessary, and yyjson too. All others are looked for first, so that one run names every package to
# install.

set(summary "")
set(lacking_apt "")
set(lacking_dnf "")

function(summarize name text)
  string(SUBSTRING "${name}               " 0 15 column)
  set(summary "${summary}\n   ${column}${text}" PARENT_SCOPE)
endfunction()

macro(lacks_required name text apt dnf)
  summarize(${name} "MISSING: ${text}")
  string(APPEND lacking_apt " ${apt}")
  string(APPEND lacking_dnf " ${dnf}")
endmacro()

macro(lacks_optional name cost apt dnf)
  summarize(${name} "not found, so ${cost} (apt: ${apt}, dnf: ${dnf})")
endmacro()

# The target PkgConfig::PREFIX. `module` is pkg-config's, and may name its oldest version.
macro(system_library name prefix module apt dnf)
  pkg_check_modules(${prefix} QUIET IMPORTED_TARGET ${module})
  if(${prefix}_FOUND)
    summarize(${name} "${${prefix}_VERSION}")
  else()
    lacks_required(${name} "pkg-config finds no ${module}" ${apt} ${dnf})
  endif()
endmacro()

# Gives the target NAME the static library in the folder `root`. The archive is a target, too, so
# that CMake links the libraries that it needs behind it.
macro(static_library name root)
  if(NOT EXISTS "${root}/lib/lib${name}.a")
    message(FATAL_ERROR "${root}/lib/lib${name}.a doesn't exist")
  endif()
  target_include_directories(${name} SYSTEM INTERFACE ${root}/include)
  add_library(${name}_archive STATIC IMPORTED)
  set_target_properties(${name}_archive PROPERTIES IMPORTED_LOCATION ${root}/lib/lib${name}.a)
  target_link_libraries(${name}_archive INTERFACE Threads::Threads m ${CMAKE_DL_LIBS})
  target_link_libraries(${name} INTERFACE ${name}_archive)
endmacro()

if(CMAKE_CROSSCOMPILING)
  set(setup_cache ${CMAKE_BINARY_DIR}/libraries) # those of tools/setup are for this machine
elseif(NOT "$ENV{XDG_CACHE_HOME}" STREQUAL "")
  set(setup_cache $ENV{XDG_CACHE_HOME}/oncesink)
else()
  set(setup_cache $ENV{HOME}/.cache/oncesink)
endif()

# The folder `named`, else the newest of tools/setup's that match the pattern, else nothing.
function(find_root named pattern root_out)
  file(GLOB roots ${setup_cache}/${pattern})
  list(SORT roots COMPARE NATURAL)
  list(APPEND roots ${named})
  list(POP_BACK roots root)
  set(${root_out} "${root}" PARENT_SCOPE)
endfunction()

# The folder in which tools/library puts NAME, which is built from SOURCE.
function(library_root name source root_out)
  file(STRINGS ${PROJECT_SOURCE_DIR}/tools/sources.txt pins REGEX "^${source} ")
  list(POP_BACK pins pin)
  string(REGEX MATCH "^[^ ]+ +([^ ]+)" pin "${pin}")
  set(${root_out} ${setup_cache}/${name}-${CMAKE_MATCH_1} PARENT_SCOPE)
endfunction()

# Runs tools/library with this build's compiler. It returns at once if NAME is current.
function(library_build name)
  set(environment "CC=${CMAKE_C_COMPILER}${CMAKE_C_COMPILER_ARG1}" "AR=${CMAKE_AR}"
                  "PKG_CONFIG=${PKG_CONFIG_EXECUTABLE}")
  if(CMAKE_PREFIX_PATH)
    list(JOIN CMAKE_PREFIX_PATH : prefixes)
    list(APPEND environment "CMAKE_PREFIX_PATH=${prefixes}:$ENV{CMAKE_PREFIX_PATH}")
  endif()
  if(CMAKE_TOOLCHAIN_FILE)
    list(APPEND environment "CMAKE_TOOLCHAIN_FILE=${CMAKE_TOOLCHAIN_FILE}")
  elseif(CMAKE_CROSSCOMPILING)
    set(toolchain "")
    foreach(variable SYSTEM_NAME SYSTEM_PROCESSOR SYSROOT FIND_ROOT_PATH C_COMPILER_TARGET)
      if(CMAKE_${variable})
        string(APPEND toolchain "set(CMAKE_${variable} \"${CMAKE_${variable}}\")\n")
      endif()
    endforeach()
    file(WRITE ${setup_cache}/toolchain.cmake "${toolchain}")
    list(APPEND environment "CMAKE_TOOLCHAIN_FILE=${setup_cache}/toolchain.cmake")
  endif()
  execute_process(COMMAND ${CMAKE_COMMAND} -E env ${environment}
                          ${PROJECT_SOURCE_DIR}/tools/library build ${setup_cache} ${name}
                  RESULT_VARIABLE result)
  if(NOT result EQUAL 0)
    message(FATAL_ERROR "tools/library could not build ${name}; its message is above.")
  endif()
endfunction()

find_package(Threads REQUIRED)
find_package(PkgConfig)
if(NOT PKG_CONFIG_FOUND)
  message(FATAL_ERROR "pkg-config is missing (apt: pkg-config, dnf: pkgconf-pkg-config)")
endif()

# ── librdkafka ──────────────────────────────────────────────────────────────────────────────────

file(GLOB rdkafka_patches CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tools/librdkafka/*.patch)

# How the patches of the librdkafka in `root` differ from ours; "" = they don't. The stamp of
# tools/library has their checksums.
function(rdkafka_difference root difference_out)
  set(difference "")
  if(NOT EXISTS ${root}/stamp)
    set(difference "has no stamp of tools/library")
  else()
    file(STRINGS ${root}/stamp stamped REGEX "\\.patch$")
    foreach(patch IN LISTS rdkafka_patches)
      file(SHA256 ${patch} checksum)
      get_filename_component(name ${patch} NAME)
      if(NOT "${checksum}  ${name}" IN_LIST stamped)
        set(difference "lacks this release's ${name}")
      endif()
      list(REMOVE_ITEM stamped "${checksum}  ${name}")
    endforeach()
    if(stamped AND NOT difference)
      set(difference "has a patch that this release doesn't have")
    endif()
  endif()
  set(${difference_out} "${difference}" PARENT_SCOPE)
endfunction()

macro(rdkafka_needs_program name apt dnf)
  find_program(program NAMES ${name} ${ARGN} NO_CACHE)
  if(NOT program)
    lacks_required(${name} "it is needed to build librdkafka" ${apt} ${dnf})
  endif()
  unset(program)
endmacro()

set(rdkafka_name librdkafka)
if(ONCESINK_SANITIZE STREQUAL thread)
  set(rdkafka_name librdkafka-tsan) # instrumented: tools/library says why
endif()
library_root(${rdkafka_name} librdkafka rdkafka_root)
if(ONCESINK_RDKAFKA_ROOT)
  set(rdkafka_root ${ONCESINK_RDKAFKA_ROOT})
endif()
rdkafka_difference(${rdkafka_root} difference)
if(difference AND ONCESINK_RDKAFKA_ROOT)
  message(FATAL_ERROR "The librdkafka in ${rdkafka_root} (ONCESINK_RDKAFKA_ROOT) ${difference}. "
                      "Oncesink needs exactly the patches in tools/librdkafka. To let CMake build "
                      "that library, give -DONCESINK_RDKAFKA_ROOT= without a folder. Or build it with:\n"
                      "  tools/library build FOLDER ${rdkafka_name}")
elseif(difference)
  rdkafka_needs_program(ninja ninja-build ninja-build ninja-build)
  rdkafka_needs_program(patch patch patch)
  if("$ENV{CXX}" STREQUAL "" AND NOT CMAKE_CROSSCOMPILING)
    rdkafka_needs_program(c++ g++ gcc-c++ g++ clang++)
  endif()
endif()
# A patch may change, and another clone may replace the library.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${rdkafka_patches}
             ${rdkafka_root}/stamp tools/library tools/sources.txt)
summarize(librdkafka "${rdkafka_root}, with Oncesink's patches")
system_library(zstd ZSTD libzstd libzstd-dev libzstd-devel)

# ── the others that are required ────────────────────────────────────────────────────────────────

add_library(sqlite3 INTERFACE)
find_root("${ONCESINK_SQLITE_ROOT}" sqlite-3.* sqlite_root)
if(sqlite_root)
  static_library(sqlite3 ${sqlite_root})
  summarize(SQLite ${sqlite_root})
else()
  system_library(SQLite SQLITE sqlite3>=3.40 libsqlite3-dev sqlite-devel)
  target_link_libraries(sqlite3 INTERFACE PkgConfig::SQLITE)
endif()

add_library(yyjson INTERFACE)
find_root("${ONCESINK_YYJSON_ROOT}" yyjson-0.10.* yyjson_root)
if(NOT yyjson_root)
  pkg_check_modules(YYJSON QUIET IMPORTED_TARGET yyjson>=0.10)
  if(NOT YYJSON_FOUND)
    library_root(yyjson yyjson yyjson_root)
  endif()
endif()
if(yyjson_root)
  summarize(yyjson ${yyjson_root})
else()
  summarize(yyjson ${YYJSON_VERSION})
  target_link_libraries(yyjson INTERFACE PkgConfig::YYJSON)
endif()

system_library(zlib ZLIB zlib zlib1g-dev zlib-devel)
system_library(lz4 LZ4 liblz4 liblz4-dev lz4-devel)
system_library(SASL SASL libsasl2 libsasl2-dev cyrus-sasl-devel)
system_library(OpenSSL OPENSSL openssl>=3 libssl-dev openssl-devel)
# Only their headers: a job loads these libraries when it needs them.
system_library(libmicrohttpd MICROHTTPD libmicrohttpd libmicrohttpd-dev libmicrohttpd-devel)
system_library(libcurl CURL libcurl>=7.87 libcurl4-openssl-dev libcurl-devel)
system_library(libpq PQ libpq libpq-dev libpq-devel)

# ── the optional ones ───────────────────────────────────────────────────────────────────────────

# The sanitizers bring allocators of their own.
add_library(jemalloc INTERFACE)
if(NOT ONCESINK_SANITIZE)
  # Static if possible: the shared one needs libstdc++, 1.5 MiB of the idle process.
  find_library(JEMALLOC NAMES libjemalloc_pic.a libjemalloc.a jemalloc)
  find_path(JEMALLOC_INCLUDE jemalloc/jemalloc.h)
  if(JEMALLOC AND JEMALLOC_INCLUDE)
    summarize(jemalloc ${JEMALLOC})
    target_compile_definitions(jemalloc INTERFACE ONCESINK_JEMALLOC)
    target_include_directories(jemalloc SYSTEM INTERFACE ${JEMALLOC_INCLUDE})
    target_link_libraries(jemalloc INTERFACE ${JEMALLOC} Threads::Threads m ${CMAKE_DL_LIBS})
  else()
    lacks_optional(jemalloc "a record costs a quarter more CPU" libjemalloc-dev jemalloc-devel)
  endif()
endif()

# Only its headers, like libpq.
pkg_check_modules(MARIADB QUIET libmariadb)
if(MARIADB_FOUND)
  summarize(libmariadb ${MARIADB_VERSION})
else()
  lacks_optional(libmariadb "compare can't read MySQL" libmariadb-dev mariadb-connector-c-devel)
endif()

find_program(LOWDOWN lowdown)
if(LOWDOWN)
  summarize(lowdown ${LOWDOWN})
else()
  lacks_optional(lowdown "no man pages are built" lowdown lowdown)
endif()

if(ONCESINK_TESTS)
  pkg_check_modules(CMOCKA QUIET cmocka)
  if(ONCESINK_TESTS STREQUAL AUTO AND NOT CMOCKA_FOUND)
    lacks_optional(cmocka "most tests aren't built" libcmocka-dev libcmocka-devel)
  else()
    system_library(cmocka CMOCKA cmocka libcmocka-dev libcmocka-devel)
  endif()
endif()

# ── the summary ─────────────────────────────────────────────────────────────────────────────────

message(STATUS "Oncesink ${PROJECT_VERSION}, ${CMAKE_BUILD_TYPE}, is built on:${summary}")
if(lacking_apt)
  message(FATAL_ERROR "Libraries are missing or too old. Install them as root:\n"
                      "  apt-get install${lacking_apt}\n"
                      "  dnf install${lacking_dnf}\n"
                      "If the system has no SQLite that is new enough, run:\n"
                      "  tools/setup build")
endif()

# ── those that tools/library builds ─────────────────────────────────────────────────────────────

if(NOT ONCESINK_RDKAFKA_ROOT)
  library_build(${rdkafka_name})
endif()
add_library(rdkafka INTERFACE)
static_library(rdkafka ${rdkafka_root})
target_link_libraries(rdkafka_archive INTERFACE PkgConfig::OPENSSL PkgConfig::SASL PkgConfig::LZ4
                      PkgConfig::ZSTD PkgConfig::ZLIB)

if(yyjson_root)
  if(NOT ONCESINK_YYJSON_ROOT AND NOT EXISTS ${yyjson_root})
    library_build(yyjson)
  endif()
  static_library(yyjson ${yyjson_root})
endif()
