# cmake --install: where a Debian system looks for things. The presets' prefix is /usr, since the unit,
# the users and the configuration have their place there.

include(GNUInstallDirs)
set(own ${CMAKE_INSTALL_LIBEXECDIR}/covey)
set(data ${CMAKE_INSTALL_DATADIR}/covey)

install(TARGETS agentctl RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(TARGETS agentd agent-shim agent-seccomp agent-names agent-ship agent-k3s agent-kube agent-data agent-build
        agent-cert agent-image agent-layers RUNTIME DESTINATION ${own})
install(TARGETS query-limits.so LIBRARY DESTINATION ${own})
foreach(script IN ITEMS reach report upgrade software shutdown wifi ssh-key from-source shell)
  install(PROGRAMS provisioning/others/${script}.sh DESTINATION ${own} RENAME agent-${script})
endforeach()
install(PROGRAMS agent/deploy/prerequisites/agent-packages.sh DESTINATION ${own} RENAME agent-packages)
install(PROGRAMS agent/data/disks/agent-disk.sh DESTINATION ${own} RENAME agent-disk)
install(PROGRAMS agent/daemon/system/agent-system.sh DESTINATION ${own} RENAME agent-system)

foreach(name IN ITEMS agentd covey-shutdown covey-wifi)
  file(READ provisioning/systemd/${name}.service unit)
  string(REPLACE /usr/libexec/covey ${CMAKE_INSTALL_FULL_LIBEXECDIR}/covey unit "${unit}")
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/${name}.service CONTENT "${unit}" @ONLY)
  install(FILES ${CMAKE_BINARY_DIR}/${name}.service DESTINATION lib/systemd/system)
endforeach()
install(FILES provisioning/systemd/mount.d/covey.conf DESTINATION lib/systemd/system/mount.d)
install(FILES provisioning/sysusers.d/covey.conf DESTINATION lib/sysusers.d)
install(DIRECTORY provisioning/catalog provisioning/schemas provisioning/toolchains
        DESTINATION ${data} USE_SOURCE_PERMISSIONS PATTERN .shellcheckrc EXCLUDE)
install(FILES provisioning/agent.yaml DESTINATION ${data})
install(FILES provisioning/man/agentctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES provisioning/man/agentd.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(FILES provisioning/completion/agentctl
        DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES README.md ARCHITECTURE.md LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DOCDIR})

# A configuration that somebody has changed stays.
install(CODE "
  set(config ${CMAKE_INSTALL_FULL_SYSCONFDIR}/covey)
  if(NOT EXISTS \"\$ENV{DESTDIR}\${config}/agent.yaml\")
    file(INSTALL \"${CMAKE_SOURCE_DIR}/provisioning/agent.yaml\" DESTINATION \${config})
  endif()")
