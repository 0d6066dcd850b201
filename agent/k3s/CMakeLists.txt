# The datastore and the volumes: where they are, and the jobs that copy them.
covey_layer(k3s_storage FOLDERS storage DAEMON storage/uv_*.c LINKS covey_sys PkgConfig::JANSSON)

# agent-k3s installs and configures k3s, and runs it under systemd or a shim.
covey_layer(k3s_install FOLDERS install DAEMON install/uv_*.c
  LINKS covey_process covey_desired covey_k3s_storage)
add_executable(agent-k3s install/agent-k3s.c)
target_link_libraries(agent-k3s PRIVATE covey_k3s_install)

# agent-kube applies a commit's manifests. It runs only on k3s servers.
covey_layer(kube FOLDERS . adopt client manifest manifest/sops manifest/support
                         manifest/variables reconcile rules DAEMON uv_*.c
  LINKS covey_desired covey_sys PkgConfig::YAML PkgConfig::JANSSON PkgConfig::CURL PkgConfig::CRYPTO
        PkgConfig::ZLIB m)
add_executable(agent-kube agent-kube.c)
target_link_libraries(agent-kube PRIVATE covey_kube covey_commit Threads::Threads)
