covey_layer(disks DAEMON uv_*.c LINKS covey_runtime)

configure_file(agent-disk.sh ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/agent-disk COPYONLY)
