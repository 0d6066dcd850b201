# What agentd and agent-shim share. agent-shim is static and links no library but libc: one runs per
# workload, and its private pages are all it costs.
covey_layer(shim SOURCES field.c record.c spec.c os_files.c os_processes.c os_message.c LINKS covey_sys)
# agent-build starts its commands in the same sandbox.
covey_layer(sandbox SOURCES os_start.c failure.c os_sandbox.c os_host_folders.c os_bus.c LINKS covey_shim covey_overlay)
add_executable(agent-shim main.c os_begin.c os_prepare.c os_network.c os_life.c os_log.c os_clients.c)
target_link_libraries(agent-shim PRIVATE covey_sandbox covey_overlay)
if(NOT COVEY_SANITIZE)
  target_link_options(agent-shim PRIVATE -static)
endif()
