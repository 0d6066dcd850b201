covey_layer(certificates DAEMON uv_*.c LINKS covey_keys covey_process covey_jobs)

# agent-cert is a separate program, so that agentd needs no TLS library.
covey_layer(certificates_helper FOLDERS helper LINKS covey_certificates PkgConfig::CRYPTO)
add_executable(agent-cert helper/agent-cert.c)
target_link_libraries(agent-cert PRIVATE covey_certificates_helper)
add_dependencies(agentd agent-cert)
