covey_layer(logs LINKS covey_shim PkgConfig::JANSSON)

# The log shipper is a separate program, so that agentd does not load libcurl.
covey_layer(ship FOLDERS ship DAEMON ship/uv_*.c
  LINKS covey_logs covey_seccomp PkgConfig::CURL PkgConfig::ZLIB)
add_executable(agent-ship ship/agent-ship.c)
target_link_libraries(agent-ship PRIVATE covey_ship)
