# NAME.SECTION.md, which GitHub shows as it is, becomes the page man/NAME.SECTION.

file(GLOB manuals RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS *.[1-9].md)
set(manual_pages "")
foreach(manual IN LISTS manuals)
  string(REGEX MATCH "^(.+)\\.([1-9])\\.md$" matched ${manual})
  set(name ${CMAKE_MATCH_1})
  set(section ${CMAKE_MATCH_2})
  set(page ${CMAKE_CURRENT_BINARY_DIR}/${name}.${section})
  string(TOUPPER ${name} title)
  add_custom_command(
    OUTPUT ${page}
    COMMAND awk -f ${CMAKE_CURRENT_SOURCE_DIR}/sections.awk ${CMAKE_CURRENT_SOURCE_DIR}/${manual}
            | awk -f ${CMAKE_CURRENT_SOURCE_DIR}/messages.awk > ${page}.in
    COMMAND sed -i -E -f ${CMAKE_CURRENT_SOURCE_DIR}/links.sed ${page}.in
    COMMAND ${LOWDOWN} -s -Tman --out-no-smarty --nroff-nolinks -m title=${title}
            -m section=${section} -m "source=Oncesink ${PROJECT_VERSION}" -o ${page} ${page}.in
    COMMAND sed -i -f ${CMAKE_CURRENT_SOURCE_DIR}/page.sed ${page}
    DEPENDS ${manual} sections.awk messages.awk links.sed page.sed VERBATIM)
  list(APPEND manual_pages ${page})
  install(FILES ${page} DESTINATION share/man/man${section})
endforeach()
add_custom_target(manuals ALL DEPENDS ${manual_pages})
