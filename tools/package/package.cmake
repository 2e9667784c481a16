# Included by the top CMakeLists.txt, so paths begin there.

# ── what is installed beside the programs ───────────────────────────────────────────────────────

file(GLOB schema_files CONFIGURE_DEPENDS schema/*.sql schema/*.md)
install(FILES ${schema_files} DESTINATION share/doc/oncesink/schema)
install(DIRECTORY src/man/examples tools/grafana tools/kubernetes tools/prometheus
        DESTINATION share/doc/oncesink)
install(FILES CHANGELOG.md LICENSE tools/package/copyright DESTINATION share/doc/oncesink)
install(FILES ${rdkafka_root}/share/licenses/librdkafka/LICENSES.txt DESTINATION share/doc/oncesink
        RENAME LICENSES-librdkafka.txt)
foreach(program oncesinkd oncesink-recover oncesink-simulate)
  install(FILES tools/completion.bash DESTINATION share/bash-completion/completions
          RENAME ${program})
endforeach()

# systemd looks in the lib of /usr and of /usr/local.
install(FILES tools/systemd/oncesinkd@.service tools/systemd/oncesink-repair@.service
              tools/systemd/oncesink-backup@.service tools/systemd/oncesink-backup@.timer
        DESTINATION lib/systemd/system)
install(FILES tools/systemd/oncesink.sysusers DESTINATION lib/sysusers.d RENAME oncesink.conf)

# The unit reads /etc/oncesink, also when the programs are in /usr/local. Another prefix has an etc
# of its own. The sample has a name that no service is started from and no user's file has, so an
# upgrade may replace it.
install(CODE "
  if(CMAKE_INSTALL_PREFIX MATCHES \"^/usr(/local)?/?$\")
    set(etc /etc)
  else()
    set(etc \${CMAKE_INSTALL_PREFIX}/etc)
  endif()
  file(INSTALL \"${CMAKE_SOURCE_DIR}/tools/systemd/orders.conf.sample\"
       DESTINATION \${etc}/oncesink)")

# ── the Debian package: cmake --build --preset release --target package ─────────────────────────

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "The Oncesink team <oncesink@example.org>"
    CACHE STRING "The package's maintainer; the default's address takes no mail")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "moves Kafka records to topics and tables, each exactly once")
set(CPACK_PACKAGE_DESCRIPTION "A service that copies Kafka records to other topics, or into tables of
 PostgreSQL or SQLite, such as Debezium's change events (CDC). SQL can check,
 filter and change them on the way.")
set(CPACK_SET_DESTDIR ON) # the sample's place is /etc, outside of the prefix
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS passwd)
# libmicrohttpd for http.listen, libcurl for OAuth and a registry, libpq for output.database,
# libmariadb with its plug-ins for a source.database that is MySQL
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "sqlite3, libmicrohttpd12, libcurl4, libpq5, libmariadb3")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_SOURCE_DIR}/tools/package/documents.cmake)
set(package_scripts conffiles postinst postrm prerm)
list(TRANSFORM package_scripts PREPEND ${CMAKE_SOURCE_DIR}/tools/package/)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${package_scripts})
include(CPack)
