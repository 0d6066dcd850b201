covey_layer(supply SOURCES io/os_supply.c LINKS covey_base)
covey_layer(net
  SOURCES io/os_clock.c io/os_scrape.c io/os_fetch.c io/os_command.c io/os_mnl.c io/os_fence.c io/os_fence_rules.c
          io/arp_frame.c io/os_packet.c io/os_arp.c io/echo_frame.c io/os_echo.c io/os_rtnl.c io/os_netlink.c io/os_watch.c
          io/os_wifi.c io/os_sysctl.c io/os_doctor.c io/os_doctor_net.c io/os_doctor_k3s.c io/os_backup.c io/os_word.c
  LINKS covey_supply covey_base PkgConfig::MNL)

# Of agentctl alone: agentd has no use for the C library's resolver.
covey_layer(mdns SOURCES io/os_mdns.c LINKS covey_net covey_base resolv)

# What agent-kube needs of the documents' side.
covey_layer(rank SOURCES desired/rank.c desired/roots.c LINKS covey_base)
covey_layer(desired
  SOURCES desired/arena.c desired/tree.c desired/report.c desired/schema.c desired/formats.c
          desired/kinds.c desired/kinds_workload.c desired/kinds_process.c
          desired/kinds_objects.c desired/reference.c desired/needs.c desired/notes.c desired/ports.c desired/guard.c desired/workload.c
          desired/workload_text.c desired/workload_secrets.c desired/workload_backup.c desired/workload_process.c desired/objects.c desired/foreign.c desired/overlays.c
          desired/generation.c desired/metallb.c
          desired/cluster.c desired/graph.c desired/files.c desired/parse.c desired/lookup.c desired/diff.c
          desired/cron.c desired/cron_zone.c desired/calendar.c
  LINKS covey_rank covey_base PkgConfig::YAML)

covey_layer(config SOURCES config/config.c config/config_fields.c LINKS covey_desired covey_base)

covey_layer(tree SOURCES io/os_tree.c LINKS covey_desired covey_base)

covey_layer(core
  SOURCES core/node.c core/outbox.c core/status.c core/status_k3s.c core/status_said.c core/status_vips.c core/status_judge.c core/status_reach.c core/alerts.c core/history.c
          core/machine/supervise.c core/machine/supervise_end.c core/machine/supervise_names.c
          core/machine/health.c core/machine/place.c core/machine/pool.c core/machine/rollout.c
          core/machine/service.c core/machine/suspend.c core/machine/seat.c core/machine/endpoints.c core/machine/tick.c
          core/flock/peers.c core/flock/members.c core/flock/records.c core/flock/paths.c core/flock/trouble.c core/flock/load.c
          core/commit/fetch.c core/commit/trial.c core/commit/canary.c core/commit/suspended.c
          core/commit/drift.c core/commit/k3s.c
          core/address/leases.c core/address/vips.c core/address/owner.c core/address/voters.c
          core/address/balance.c core/address/doors.c core/address/register.c core/address/assign.c core/address/own.c
          core/address/services.c core/address/gates.c core/address/applier.c
          core/work/work.c core/work/instance.c core/work/process.c core/work/placement.c core/work/singletons.c
          core/work/environment.c core/work/replicas.c core/work/depends.c core/work/turns.c core/work/handover.c
          core/work/sealed.c core/work/runs.c core/work/jobs.c core/work/drift.c core/work/restart.c core/work/ports.c
  LINKS covey_desired covey_member covey_record covey_value covey_lease covey_base)

# The front door: what HAProxy and nftables are told.
covey_layer(door SOURCES door/text.c door/plan.c door/seats.c door/config.c door/guard.c door/rules.c door/stats.c
  LINKS covey_desired covey_base)

covey_layer(announce SOURCES edge/announce.c edge/reach.c edge/gateway_test.c LINKS covey_net covey_base)

covey_layer(enter SOURCES io/os_enter.c LINKS covey_desired covey_base)

# What carries out the node's effects on libuv's loop.
covey_layer(uv
  SOURCES io/uv_vip.c io/uv_vip_loop.c io/uv_vip_watch.c io/uv_vip_arp.c io/uv_vip_clients.c
          io/uv_vip_gateway.c io/uv_vip_own.c io/uv_instances.c io/uv_instances_start.c io/uv_instances_sockets.c
          io/uv_instances_stats.c io/uv_instances_probe.c io/uv_instances_notes.c io/uv_instances_extra.c io/instance_env.c
          io/instance_spec.c io/instance_secret.c
          io/uv_probe.c io/uv_link.c io/uv_link_request.c io/uv_link_session.c io/uv_sync.c io/uv_sync_load.c io/uv_sync_store.c io/os_udp.c io/os_saved.c io/os_start.c io/os_notify.c io/os_spare.c io/os_failed.c
  LINKS covey_core covey_announce covey_process covey_enter covey_git covey_worker covey_net covey_wire
        covey_base PkgConfig::UV)

# What agentd and agent-shim share; agent-shim links this and libc, nothing else, and is static: one
# runs per workload, and its private pages are all it costs.
covey_layer(shim
  SOURCES shim/record.c shim/spec.c shim/os_files.c shim/os_processes.c shim/os_message.c
  LINKS covey_base)
add_executable(agent-shim
  shim/main.c shim/os_begin.c shim/os_life.c shim/os_start.c shim/failure.c shim/os_sandbox.c shim/os_log.c shim/os_clients.c)
target_link_libraries(agent-shim PRIVATE covey_shim)
if(NOT COVEY_SANITIZE)
  target_link_options(agent-shim PRIVATE -static)
endif()

# The default filter of system calls; libseccomp is needed for a moment, in a program of its own.
add_executable(agent-seccomp seccomp/main.c)
target_link_libraries(agent-seccomp PRIVATE PkgConfig::SECCOMP)

covey_layer(process
  SOURCES io/os_shim.c io/os_shim_start.c io/os_shim_left.c io/os_port.c io/os_cgroup.c io/os_users.c io/os_folder.c io/os_files.c io/os_host.c io/os_text.c io/os_trial.c io/os_zone.c
  LINKS covey_supply covey_shim covey_base)
covey_layer(git
  SOURCES io/os_child.c io/os_child_start.c io/os_git.c io/os_git_run.c io/os_git_init.c io/os_git_mend.c io/os_git_tree.c
          io/os_git_bundle.c io/os_git_trust.c io/os_git_frozen.c io/os_git_admit.c io/os_git_add.c
  LINKS covey_desired covey_base)
covey_layer(worker SOURCES io/uv_worker.c io/uv_helper.c LINKS covey_store covey_base PkgConfig::UV)

covey_layer(uv_door
  SOURCES door/os_config.c door/os_door.c door/os_leave.c door/os_runtime.c door/uv_door.c
  LINKS covey_door covey_process covey_worker covey_net covey_base PkgConfig::UV)

covey_layer(keystore
  SOURCES io/os_keystore.c io/os_keyfile.c io/os_kept.c
  LINKS covey_wire covey_lease covey_base)

covey_layer(logs
  SOURCES logs/line.c logs/page.c logs/os_reader.c logs/os_pages.c logs/os_pods.c logs/room.c logs/os_room.c
  LINKS covey_shim covey_base PkgConfig::JANSSON)

# Logs to where the flock collects them: a program of its own, for libcurl is no part of agentd.
add_executable(agent-ship ship/main.c ship/courier.c ship/sources.c ship/pods.c ship/batch.c seccomp/cage.c)
target_link_libraries(agent-ship PRIVATE covey_logs covey_base PkgConfig::SECCOMP PkgConfig::CURL PkgConfig::JANSSON PkgConfig::ZLIB)

# k3s beside the flock's own programs: agent-k3s has systemd or a shim run it.
covey_layer(k3s SOURCES k3s/plan.c k3s/os_k3s.c LINKS covey_desired covey_base)
add_executable(agent-k3s k3s/main.c k3s/os_shimmed.c)
target_link_libraries(agent-k3s PRIVATE covey_process covey_net covey_base)

# What commits ask of k3s: a program of its own, started on its servers alone.
covey_layer(kube
  SOURCES kube/document.c kube/object.c kube/ready.c kube/answer.c kube/kinds.c kube/inventory.c kube/substitute.c
          kube/place.c kube/flux.c kube/turn.c kube/policy.c kube/plan.c kube/plan_folder.c kube/os_render.c kube/os_digest.c kube/os_api.c kube/os_agent.c
          kube/services.c kube/services_tell.c kube/nodes.c kube/os_alive.c kube/os_lease.c kube/os_check.c kube/os_metrics.c
          kube/kube.c kube/apply.c kube/watch.c kube/pods.c kube/living.c kube/prune.c kube/report.c kube/serve.c kube/lost.c
          kube/feed.c kube/charts.c kube/helm.c kube/values.c kube/borrowed.c
          kube/alone.c kube/owners.c kube/adopt.c kube/os_adopt.c kube/os_adopt_steps.c kube/os_adopt_remove.c
  LINKS covey_rank covey_git covey_base PkgConfig::YAML PkgConfig::JANSSON PkgConfig::CURL m)
add_executable(agent-kube kube/main.c)
target_link_libraries(agent-kube PRIVATE covey_kube Threads::Threads)

# The way in from outside of the flock. agent-names is a program of its own: it needs D-Bus.
covey_layer(names SOURCES door/names.c door/uv_names.c LINKS covey_worker covey_desired covey_base PkgConfig::UV)
add_executable(agent-names door/names_main.c seccomp/cage.c)
target_link_libraries(agent-names PRIVATE covey_base PkgConfig::AVAHI PkgConfig::SECCOMP)

# The HTTP server of agentd and of the workloads.
covey_layer(http SOURCES http/server.c http/stream.c LINKS covey_base PkgConfig::MICROHTTPD)

file(GLOB page_assets CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/web/assets/*)
set(page_assets_c ${CMAKE_CURRENT_BINARY_DIR}/page_assets.c)
add_custom_command(
  OUTPUT ${page_assets_c}
  COMMAND ${CMAKE_COMMAND} -DOUT=${page_assets_c} "-DFILES=${page_assets}"
          -P ${CMAKE_CURRENT_SOURCE_DIR}/web/embed.cmake
  DEPENDS ${page_assets} web/embed.cmake
  VERBATIM)
covey_layer(web
  SOURCES web/html.c web/page.c web/page_flock.c web/page_topology.c web/page_net.c web/page_door.c web/page_work.c web/page_overview.c web/page_history.c
          web/status_json.c web/flock_json.c web/exposition.c web/uv_http.c web/pack.c ${page_assets_c}
  LINKS covey_http covey_core PkgConfig::JANSSON PkgConfig::UV PkgConfig::ZLIB m)

add_executable(agentd
  main.c no_tls.c daemon/start.c daemon/network.c daemon/enter.c daemon/end.c daemon/journal.c daemon/queue.c daemon/self.c daemon/task.c
  daemon/persist/open.c daemon/persist/write.c daemon/persist/facts.c daemon/persist/services.c
  daemon/wire/datagram.c daemon/wire/seek.c daemon/wire/peer.c
  daemon/trust/keys.c daemon/trust/members.c daemon/trust/strangers.c daemon/trust/join.c
  daemon/trust/welcome.c daemon/trust/knock.c daemon/trust/reseal.c
  daemon/api/network.c
  daemon/repository.c daemon/room.c daemon/past.c daemon/hooks.c daemon/names.c daemon/ship.c daemon/k3s.c daemon/kube.c daemon/services.c daemon/door.c daemon/guards.c daemon/executor.c daemon/upgrade.c
  daemon/api/api.c daemon/api/ask.c daemon/api/events.c daemon/api/steer.c daemon/api/usage.c daemon/api/hosts.c daemon/api/page.c daemon/api/flock.c daemon/api/join.c daemon/api/change.c
  daemon/api/state.c daemon/api/apps.c daemon/api/state_json.c daemon/api/secret.c daemon/api/backup.c daemon/api/trust.c
  daemon/api/names.c daemon/api/k3s.c daemon/api/door.c daemon/api/logs.c daemon/api/metrics.c daemon/api/k3s_metrics.c daemon/api/alerts.c daemon/api/alertmanager.c daemon/api/targets.c)
target_link_libraries(agentd PRIVATE covey_web covey_uv covey_names covey_uv_door covey_k3s covey_logs covey_keystore covey_config
  covey_keys)
