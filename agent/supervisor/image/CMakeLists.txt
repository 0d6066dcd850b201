# These are separate programs, so that what a registry sends never passes through agentd. Only
# agent-layers calls libarchive, whose libraries would take memory in each running container.
covey_layer(image LINKS covey_dockerfile covey_overlay covey_sys PkgConfig::JANSSON PkgConfig::ARCHIVE)
add_executable(agent-image agent-image.c)
target_link_libraries(agent-image PRIVATE covey_image covey_container)
add_executable(agent-layers agent-layers.c)
target_link_libraries(agent-layers PRIVATE covey_image covey_container)
add_dependencies(agentd agent-image agent-layers)
