# Finds what Oncesink is built on. Included by the top CMakeLists.txt.
#
# A library comes from the folder that an option names, else from tools/setup, else from the system.
# All are looked for before CMake gives up, so that one run names every package to install.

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

if(NOT "$ENV{XDG_CACHE_HOME}" STREQUAL "")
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

find_package(Threads REQUIRED)
find_package(PkgConfig)
if(NOT PKG_CONFIG_FOUND)
  message(FATAL_ERROR "pkg-config is missing (apt: pkg-config, dnf: pkgconf-pkg-config)")
endif()

# ── librdkafka ──────────────────────────────────────────────────────────────────────────────────

# The library as systems have it: `tools/setup test` makes it.
find_root("" librdkafka-stock-2.8.* rdkafka_stock_root)

# A library may be left from an earlier release. tools/library's stamp has the checksums of its patches.
function(warn_of_other_patches root)
  if(NOT EXISTS ${root}/stamp)
    return()
  endif()
  file(READ ${root}/stamp stamp)
  file(GLOB patches CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tools/librdkafka/*.patch)
  foreach(patch IN LISTS patches)
    file(SHA256 ${patch} checksum)
    if(NOT stamp MATCHES ${checksum})
      get_filename_component(name ${patch} NAME)
      message(WARNING "The librdkafka in ${root} lacks this release's ${name}, so jobs may lose "
                      "records. Build it again with `tools/setup build`, or with tools/library.")
      return()
    endif()
  endforeach()
endfunction()

set(rdkafka_root "")
if(ONCESINK_SYSTEM_RDKAFKA STREQUAL stock)
  if(NOT rdkafka_stock_root)
    message(FATAL_ERROR "No librdkafka-stock 2.8 in ${setup_cache}: run tools/setup test")
  endif()
  set(ENV{PKG_CONFIG_PATH} "${rdkafka_stock_root}/lib/pkgconfig:$ENV{PKG_CONFIG_PATH}")
elseif(ONCESINK_SYSTEM_RDKAFKA STREQUAL AUTO OR NOT ONCESINK_SYSTEM_RDKAFKA)
  set(rdkafka_name librdkafka)
  set(setup_for build)
  if(ONCESINK_SANITIZE STREQUAL thread)
    set(rdkafka_name librdkafka-tsan) # instrumented: tools/library says why
    set(setup_for test)
  endif()
  find_root("${ONCESINK_RDKAFKA_ROOT}" ${rdkafka_name}-2.8.* rdkafka_root)
  if(NOT rdkafka_root AND NOT ONCESINK_SYSTEM_RDKAFKA)
    message(FATAL_ERROR "No ${rdkafka_name} 2.8 in ${setup_cache}: run tools/setup ${setup_for}")
  endif()
endif()

add_library(rdkafka INTERFACE)
if(rdkafka_root)
  static_library(rdkafka ${rdkafka_root})
  file(STRINGS ${rdkafka_root}/include/librdkafka/rdkafka.h patches REGEX ONCESINK_RDKAFKA_)
  if(NOT patches)
    message(FATAL_ERROR "The librdkafka in ${rdkafka_root} lacks tools/librdkafka/*.patch. To use "
                        "it, give -DONCESINK_SYSTEM_RDKAFKA=ON -DCMAKE_PREFIX_PATH=${rdkafka_root}")
  endif()
  summarize(librdkafka "${rdkafka_root}, with Oncesink's patches")
  warn_of_other_patches(${rdkafka_root})
  system_library(zstd ZSTD libzstd libzstd-dev libzstd-devel)
  target_link_libraries(rdkafka_archive INTERFACE PkgConfig::OPENSSL PkgConfig::SASL PkgConfig::LZ4
                        PkgConfig::ZSTD PkgConfig::ZLIB)
else()
  system_library(librdkafka RDKAFKA rdkafka>=2.8 librdkafka-dev librdkafka-devel)
  if(RDKAFKA_FOUND)
    summarize("" "It is unpatched: a job can lose records in two rare cases,")
    summarize("" "compressed records may exceed the memory limit, and jobs are slower.")
    summarize("" "tools/README.md has the whole list. `tools/setup build` builds a patched one.")
  endif()
  target_link_libraries(rdkafka INTERFACE PkgConfig::RDKAFKA Threads::Threads)
  target_compile_definitions(rdkafka INTERFACE ONCESINK_RDKAFKA_STOCK)
endif()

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
if(yyjson_root)
  static_library(yyjson ${yyjson_root})
  summarize(yyjson ${yyjson_root})
else()
  system_library(yyjson YYJSON yyjson>=0.10 libyyjson-dev yyjson-devel)
  target_link_libraries(yyjson INTERFACE PkgConfig::YYJSON)
endif()

system_library(zlib ZLIB zlib zlib1g-dev zlib-devel)
system_library(lz4 LZ4 liblz4 liblz4-dev lz4-devel)
system_library(SASL SASL libsasl2 libsasl2-dev cyrus-sasl-devel)
system_library(OpenSSL OPENSSL openssl>=3 libssl-dev openssl-devel)
# Only their headers: a job loads these libraries when it needs them.
system_library(libmicrohttpd MICROHTTPD libmicrohttpd libmicrohttpd-dev libmicrohttpd-devel)
system_library(libcurl CURL libcurl libcurl4-openssl-dev libcurl-devel)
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
                      "If the system has no librdkafka, SQLite or yyjson that is new enough, run:\n"
                      "  tools/setup build")
endif()
