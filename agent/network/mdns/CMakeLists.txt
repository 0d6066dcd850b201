covey_layer(mdns DAEMON uv_*.c LINKS covey_container covey_runtime resolv)

# agent-names is a separate program, so that agentd does not load D-Bus.
add_executable(agent-names agent-names.c)
target_link_libraries(agent-names PRIVATE covey_seccomp covey_sys PkgConfig::AVAHI)
