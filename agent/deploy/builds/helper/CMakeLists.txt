covey_layer(build_results SOURCES os_recent_images.c os_results.c os_unused_layers.c
            LINKS covey_overlay covey_sys)

# agent-build is a separate program, so that sources and downloads never pass through agentd.
covey_layer(build_helper
            SOURCES cause.c os_build.c os_download.c os_finish.c os_image.c os_image_layers.c
                    os_job.c os_log.c os_reuse.c
            LINKS covey_build_results covey_overlay covey_process covey_sandbox)
add_executable(agent-build agent-build.c)
target_link_libraries(agent-build PRIVATE covey_build_helper)
add_dependencies(agentd agent-build)
