covey_layer(prerequisites DAEMON uv_provider.c LINKS covey_jobs)

configure_file(agent-packages.sh ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/agent-packages COPYONLY)
