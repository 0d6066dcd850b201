covey_layer(system DAEMON uv_*.c LINKS covey_process)

configure_file(agent-system.sh ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/agent-system COPYONLY)
