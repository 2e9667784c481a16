# The programs beside the service. Each is all C files of its folder.

file(GLOB recover_sources CONFIGURE_DEPENDS recover/*.c)
add_executable(oncesink-recover ${recover_sources} commands.c)
target_include_directories(oncesink-recover PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(oncesink-recover PRIVATE oncesink)

# Tests look at its parts, too.
file(GLOB simulate_sources CONFIGURE_DEPENDS simulate/*.c)
list(FILTER simulate_sources EXCLUDE REGEX "/main\\.c$")
add_library(simulate OBJECT ${simulate_sources} commands.c)
target_include_directories(simulate PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(simulate PUBLIC oncesink)
add_executable(oncesink-simulate simulate/main.c)
target_link_libraries(oncesink-simulate PRIVATE simulate)

install(TARGETS oncesink-recover oncesink-simulate RUNTIME DESTINATION bin)
