# The programs beside the service. Each is all C files of its folder.

# What `compare` and `repair` do in the databases. Tests look at it, too.
file(GLOB compare_sources CONFIGURE_DEPENDS recover/compare/*.c)
add_library(compare STATIC ${compare_sources})
target_include_directories(compare PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}
                           PRIVATE ${CMAKE_BINARY_DIR}/generated)
target_include_directories(compare SYSTEM PRIVATE ${PQ_INCLUDE_DIRS})
target_link_libraries(compare PUBLIC oncesink)
if(MARIADB_FOUND)
  list(TRANSFORM MARIADB_INCLUDE_DIRS PREPEND -isystem OUTPUT_VARIABLE mariadb_includes)
  set_property(SOURCE recover/compare/mysql_client.c PROPERTY COMPILE_OPTIONS -DONCESINK_MARIADB
               ${mariadb_includes})
endif()

file(GLOB recover_sources CONFIGURE_DEPENDS recover/*.c recover/commands/*.c recover/survey/*.c)
add_executable(oncesink-recover ${recover_sources} commands.c)
target_link_libraries(oncesink-recover PRIVATE compare)

# Tests look at its parts, too.
file(GLOB simulate_sources CONFIGURE_DEPENDS simulate/*.c)
list(FILTER simulate_sources EXCLUDE REGEX "/main\\.c$")
add_library(simulate OBJECT ${simulate_sources} commands.c)
target_include_directories(simulate PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(simulate PUBLIC oncesink)
add_executable(oncesink-simulate simulate/main.c)
target_link_libraries(oncesink-simulate PRIVATE simulate)

install(TARGETS oncesink-recover oncesink-simulate RUNTIME DESTINATION bin)
