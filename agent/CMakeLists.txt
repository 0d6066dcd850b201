# The folders below add their owner*.c files to agentd, and daemon/ adds the rest.
add_executable(agentd main.c no_tls.c)
# Only GnuTLS refers to this symbol of no_tls.c, so some linkers would not export it.
target_link_options(agentd PRIVATE LINKER:--export-dynamic-symbol=_gnutls_global_init_skip)

foreach(folder IN ITEMS sys overlay query_limits seccomp net http desired config core web shim image process instance runtime vip
                        jobs folders disks prerequisites builds/helper git builds logs link persist trust data/copy k3s data certificates door policy mdns one_off system daemon)
  add_subdirectory(${folder})
endforeach()
