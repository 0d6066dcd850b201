covey_layer(seccomp LINKS covey_base PkgConfig::SECCOMP)

# The default system call filter. libseccomp is needed only for a moment, so it has its own program.
add_executable(agent-seccomp main.c)
target_link_libraries(agent-seccomp PRIVATE covey_sys PkgConfig::SECCOMP)
