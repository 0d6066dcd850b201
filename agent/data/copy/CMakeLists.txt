covey_layer(copy DAEMON uv_*.c LINKS covey_wire covey_sys covey_desired covey_overlay covey_record)

# agent-data is a separate program, so that files never pass through agentd.
covey_layer(transfer FOLDERS transfer instant watch LINKS covey_copy covey_overlay covey_process PkgConfig::SQLITE3)
add_executable(agent-data transfer/agent-data.c)
target_link_libraries(agent-data PRIVATE covey_transfer)

target_link_libraries(agentd PRIVATE covey_copy)
add_dependencies(agentd agent-data)
