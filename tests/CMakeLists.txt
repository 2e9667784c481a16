# The benches' programs, and with ONCESINK_TESTS the tests in C. A new file needs no entry here.

# add_program(FOLDER FILE DIRECTORY): the target FOLDER_NAME, which is build/PRESET/DIRECTORY/NAME.
# Sets `target` and `name`.
macro(add_program folder file directory)
  get_filename_component(name ${file} NAME_WE)
  set(target ${folder}_${name})
  add_executable(${target} ${file})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${name}
                        RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/${directory})
endmacro()

# ── benches ─────────────────────────────────────────────────────────────────────────────────────

# A librdkafka without our patches, for the programs that we compare with: `tools/setup bench`.
find_root("" librdkafka-stock-2.8.* rdkafka_stock_root)

file(GLOB benches CONFIGURE_DEPENDS bench/*.c)
foreach(bench IN LISTS benches)
  add_program(bench ${bench} bench)
  if(name MATCHES "^(avro|ledger|proto|sql)$") # these measure parts of the product
    target_link_libraries(${target} PRIVATE oncesink)
  elseif(name MATCHES "^plain_" AND EXISTS ${rdkafka_stock_root}/lib/librdkafka.so)
    # what people would run instead
    target_include_directories(${target} SYSTEM PRIVATE ${rdkafka_stock_root}/include)
    target_link_libraries(${target} PRIVATE ${rdkafka_stock_root}/lib/librdkafka.so)
  else()
    target_link_libraries(${target} PRIVATE rdkafka)
  endif()
endforeach()
target_link_libraries(bench_plain_rows PRIVATE PkgConfig::PQ yyjson)

if(NOT ONCESINK_TESTS)
  return()
endif()

set(test_environment
    ASAN_OPTIONS=allow_user_segv_handler=0:detect_leaks=1
    UBSAN_OPTIONS=print_stacktrace=1:halt_on_error=1
    TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1:suppressions=${CMAKE_CURRENT_SOURCE_DIR}/support/tsan.suppressions
    ONCESINKD=${CMAKE_BINARY_DIR}/oncesinkd
    ONCESINK_RECOVER=${CMAKE_BINARY_DIR}/oncesink-recover)

# ── broker/FOLDER/NAME.c is run by test_NAME.py beside it ───────────────────────────────────────

file(GLOB probes CONFIGURE_DEPENDS broker/*/*.c)
foreach(probe IN LISTS probes)
  add_program(broker ${probe} tests/broker)
  target_link_libraries(${target} PRIVATE oncesink)
endforeach()
target_link_libraries(broker_mysql_client PRIVATE compare)

# ── fuzz/fuzz_NAME.c replays fuzz/corpus/NAME as a plain test ───────────────────────────────────

file(GLOB fuzzers CONFIGURE_DEPENDS fuzz/fuzz_*.c)
foreach(fuzzer IN LISTS fuzzers)
  cmake_path(GET fuzzer STEM name)
  string(REPLACE "fuzz_" "" subject ${name})
  add_executable(${name} ${fuzzer})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests/fuzz)
  # LLVMFuzzerTestOneInput is called by libFuzzer, which has no header for it.
  target_compile_options(${name} PRIVATE -Wno-missing-prototypes)
  target_link_libraries(${name} PRIVATE oncesink)
  if(ONCESINK_SANITIZE MATCHES fuzzer) # for fuzz/run.sh
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    continue()
  endif()
  target_sources(${name} PRIVATE fuzz/replay.c)
  add_test(NAME fuzz/${subject} COMMAND ${name} ${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${subject}
           WORKING_DIRECTORY ${CMAKE_BINARY_DIR})
  set_tests_properties(fuzz/${subject} PROPERTIES LABELS fuzz TIMEOUT 600
                       ENVIRONMENT "${test_environment}")
endforeach()
target_link_libraries(fuzz_simulate PRIVATE simulate)

# bad_disk.py builds its own, without sanitizers. This one is for the warnings and the linters.
add_library(bad_disk OBJECT support/bad_disk.c)

# ── cmocka: each FOLDER/test_NAME.c is a program, with the folder's support_*.c ─────────────────

if(NOT CMOCKA_FOUND)
  return()
endif()

# add_cmocka_tests(FOLDER TIMEOUT_S [FURTHER_SUPPORT...])
function(add_cmocka_tests folder timeout_s)
  file(GLOB support CONFIGURE_DEPENDS ${folder}/support_*.c)
  add_library(${folder}_support OBJECT ${support} ${ARGN})
  target_include_directories(${folder}_support PUBLIC unit)
  target_link_libraries(${folder}_support PUBLIC oncesink PkgConfig::CMOCKA)

  file(GLOB files CONFIGURE_DEPENDS ${folder}/test_*.c)
  foreach(file IN LISTS files)
    add_program(${folder} ${file} tests/${folder})
    target_link_libraries(${target} PRIVATE ${folder}_support)
    add_test(NAME ${folder}/${name} COMMAND ${target} WORKING_DIRECTORY ${CMAKE_BINARY_DIR})
    set_tests_properties(${folder}/${name} PROPERTIES LABELS ${folder} TIMEOUT ${timeout_s}
                         ENVIRONMENT "${test_environment}")
  endforeach()
endfunction()

# The time-outs are generous: the tests run beside other stages, under sanitizers too.
add_cmocka_tests(unit 600)
add_cmocka_tests(ledger 900 unit/support_batch.c)
add_cmocka_tests(flow 600)
set_tests_properties(ledger/test_ledger_fault PROPERTIES COST 100) # the longest begins first
if(ONCESINK_SANITIZE)
  target_compile_definitions(ledger_test_ledger_fault PRIVATE SANITIZED)
endif()
foreach(name compare_verdict comparison mysql_table)
  target_link_libraries(unit_test_${name} PRIVATE compare)
endforeach()
target_link_libraries(unit_test_simulate PRIVATE simulate)
target_link_libraries(flow_test_demo_reader PRIVATE demo_reader)
target_link_options(flow_test_client_end PRIVATE
                    LINKER:--wrap=pthread_rwlock_wrlock,--wrap=mtx_unlock)
