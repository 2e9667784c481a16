# CPack runs this over the files of the Debian package. Debian wants a changelog, and wants it and
# the manuals compressed.
set(share ${CPACK_TEMPORARY_DIRECTORY}/usr/share)
string(TIMESTAMP now "%a, %d %b %Y %H:%M:%S +0000" UTC)
file(WRITE ${share}/doc/oncesink/changelog
"oncesink (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium

  * CHANGELOG.md in this folder tells what is new, and how to upgrade.

 -- ${CPACK_PACKAGE_CONTACT}  ${now}
")
file(GLOB pages ${share}/man/man?/*.?)
execute_process(COMMAND gzip -9 --no-name ${share}/doc/oncesink/changelog ${pages}
                COMMAND_ERROR_IS_FATAL ANY)
