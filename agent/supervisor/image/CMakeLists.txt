# agent-image is a separate program, so that what a registry sends never passes through agentd.
covey_layer(image LINKS covey_dockerfile covey_overlay covey_sys PkgConfig::JANSSON)
add_executable(agent-image agent-image.c)
target_link_libraries(agent-image PRIVATE covey_image covey_container)
add_dependencies(agentd agent-image)
