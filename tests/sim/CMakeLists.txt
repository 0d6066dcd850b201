# The pure layers on a virtual clock. Linked without libuv and sqlite: a stray call of theirs is a link
# error.

# covey_simulation(NAME SHORT LONG command...): sim.NAME runs the seeds 1 to SHORT, and sim.NAME.long
# the further ones up to LONG. tests/search.py runs sim.NAME with new seeds, if LONG is greater.
function(covey_simulation name short long)
  add_test(NAME sim.${name} COMMAND ${ARGN} --seeds 1-${short})
  set_tests_properties(sim.${name} PROPERTIES LABELS sim TIMEOUT 300)
  if(long GREATER short)
    math(EXPR next "${short} + 1")
    covey_long_simulation(${name} ${ARGN} --seeds ${next}-${long})
    set_property(TEST sim.${name} APPEND PROPERTY LABELS seeded)
  endif()
endfunction()

function(covey_long_simulation name)
  add_test(NAME sim.${name}.long COMMAND ${ARGN})
  set_tests_properties(sim.${name}.long PROPERTIES LABELS "sim;long" TIMEOUT 3600)
  covey_before_release(sim.${name}.long)
endfunction()

# covey_found_seed(NAME command...): a seed that has found a bug. old_bugs.py shows that it still does.
function(covey_found_seed name)
  add_test(NAME sim.${name} COMMAND ${ARGN})
  set_tests_properties(sim.${name} PROPERTIES LABELS sim TIMEOUT 300)
endfunction()

add_executable(sim_lease sim_lease.c lease_world.c lease_agent.c)
target_link_libraries(sim_lease PRIVATE covey_lease)
covey_simulation(lease 150 600 sim_lease)
# All who knew the voter set die, and its numbers begin again.
covey_found_seed(lease-renumbered sim_lease --seeds 10754-10754 --shape replaced)

# Its messages pass through the codec, so that they have their true sizes.
add_executable(sim_crowd sim_crowd.c crowd.c crowd_run.c crowd_view.c ${CMAKE_SOURCE_DIR}/tests/lib/simnet.c)
target_link_libraries(sim_crowd PRIVATE covey_member covey_record covey_wire m)
covey_simulation(flock 4 120 sim_crowd)

add_executable(sim_keys sim_keys.c keys_world.c keys_life.c ${CMAKE_SOURCE_DIR}/tests/lib/simnet.c)
target_link_libraries(sim_keys PRIVATE covey_keys m)
covey_simulation(keys 8 60 sim_keys)
# Replays give two nodes a wrong address for each other.
covey_found_seed(keys-misdirected sim_keys --scenario chaos --seeds 837284748-837284748)

add_executable(sim_backup sim_backup.c ${CMAKE_SOURCE_DIR}/agent/data/copy/retention.c)
target_link_libraries(sim_backup PRIVATE covey_core)
covey_simulation(backup 24 200 sim_backup)

set(folder ${CMAKE_SOURCE_DIR}/agent/network/certificates)
add_executable(sim_certificates sim_certificates.c
  ${folder}/entries.c ${folder}/leaf.c ${folder}/renewal.c ${folder}/wanted.c)
target_link_libraries(sim_certificates PRIVATE covey_core)
covey_simulation(certificates 12 100 sim_certificates)

add_executable(sim_offsite sim_offsite.c)
target_link_libraries(sim_offsite PRIVATE covey_agentctl)
covey_simulation(offsite 4 20 sim_offsite)

add_executable(sim_restore sim_restore.c)
target_link_libraries(sim_restore PRIVATE covey_restore)
add_test(NAME sim.restore-steps COMMAND sim_restore)
set_tests_properties(sim.restore-steps PROPERTIES LABELS sim TIMEOUT 300)

add_executable(sim_relocation sim_relocation.c ${PROJECT_SOURCE_DIR}/agent/data/roots/plan.c
               ${PROJECT_SOURCE_DIR}/agent/data/roots/steps.c)
target_link_libraries(sim_relocation PRIVATE covey_base)
add_test(NAME sim.relocation-steps COMMAND sim_relocation)
set_tests_properties(sim.relocation-steps PROPERTIES LABELS sim TIMEOUT 300)

# Whole nodes.
add_executable(covey-sim covey_sim.c scenario_table.c scenarios.c faults.c cluster.c cluster_agent.c
  cluster_machine.c cluster_client.c scenarios_vip.c scenarios_rollout.c scenarios_pushes.c cluster_git.c cluster_check.c cluster_thief.c cluster_canary.c cluster_services.c cluster_applier.c cluster_store.c cluster_data.c scenarios_data.c
  cluster_data_io.c cluster_copies.c cluster_operator.c cluster_current.c scenarios_current.c
  cluster_pair.c scenarios_pair.c scenarios_applier.c scenarios_growth.c scenarios_restore.c scenarios_everything.c cluster_headline.c
  scenarios_stale.c scenarios_failover.c cluster_fence.c scenarios_apps.c cluster_apps.c
  scenarios_revisions.c cluster_revisions.c cluster_verdicts.c cluster_manifests.c scenarios_house.c cluster_house.c
  scenarios_merges.c cluster_merge.c ${CMAKE_SOURCE_DIR}/agent/deploy/git/merge.c
  scenarios_revision_rules.c cluster_turn.c cluster_disk.c scenarios_disk.c scenarios_takeover.c
  scenarios_pauses.c figures.c world.c replay.c crowd.c crowd_run.c crowd_view.c
  cluster_builds.c ${CMAKE_SOURCE_DIR}/agent/deploy/builds/plan.c
  ${CMAKE_SOURCE_DIR}/tests/lib/simnet.c)
target_link_libraries(covey-sim PRIVATE covey_data_machine covey_wire m)

# covey_scenario(NAME SHORT LONG option...)
function(covey_scenario name short long)
  covey_simulation(${name} ${short} ${long} covey-sim --scenario ${name} ${ARGN})
endfunction()

covey_scenario(replay 1 1)
# Nobody is even suspected whose datagrams alone are lost.
foreach(nodes 2 5)
  covey_simulation(datagrams-${nodes} 2 2 covey-sim --scenario datagrams --nodes ${nodes} --hours 20)
endforeach()
# A restart does not delay the next verdict.
foreach(nodes 2 16)
  covey_simulation(restarts-${nodes} 5 5 covey-sim --scenario restarts --nodes ${nodes})
endforeach()
covey_scenario(pair 10 200)
covey_scenario(trio 5 100)
covey_scenario(five 3 40)
covey_scenario(services 3 30)
covey_scenario(applier 2 30)
covey_scenario(data 10 150)
covey_simulation(data-trio 4 100 covey-sim --scenario data --nodes 3)
covey_scenario(data-rules 4 40)
covey_scenario(current-rules 2 10 --loss 0)
covey_scenario(current 4 100)
covey_simulation(current-trio 2 50 covey-sim --scenario current --nodes 3)
covey_scenario(copy-failover-rules 2 20 --loss 0)
covey_scenario(copy-failover 4 100)
covey_simulation(copy-failover-trio 2 50 covey-sim --scenario copy-failover --nodes 3)
covey_scenario(data-return 10 100)
covey_scenario(data-unsaved 40 400)
covey_scenario(data-router 20 400)
covey_scenario(everything 4 60)
covey_scenario(house 20 500)
covey_simulation(house-trio 5 100 covey-sim --scenario house --nodes 3)
# A replica is about to return to its port when another replica on its Pi takes that port.
covey_found_seed(house-port-taken covey-sim --scenario house --nodes 3 --seed 30)
covey_scenario(new-address 10 100)
covey_scenario(swapped 20 400)
covey_scenario(two-pools 4 4)
covey_simulation(two-pools-trio 4 4 covey-sim --scenario two-pools --nodes 3)
covey_scenario(standby-address 8 8)
covey_scenario(standby 20 500)
# A push takes an app out of a group whose commit is being stored.
covey_found_seed(standby-split-group covey-sim --scenario standby --seed 138)
covey_simulation(standby-trio 8 150 covey-sim --scenario standby --nodes 3)
covey_scenario(pauses 4 4 --hours 0.5)
covey_long_simulation(pauses covey-sim --scenario pauses --seeds 5-40)
covey_scenario(standby-promise 10 100)
covey_scenario(standby-rules 3 40)
covey_simulation(standby-rules-trio 2 20 covey-sim --scenario standby-rules --nodes 3)
covey_scenario(disk-rules 2 40)
covey_scenario(disks 8 300)
covey_simulation(disks-trio 3 100 covey-sim --scenario disks --nodes 3)
covey_scenario(many 1 4)
covey_scenario(restart-storm 5 50)
covey_scenario(updates 2 40)
covey_simulation(updates-clocks 2 12 covey-sim --scenario updates --nodes 6 --hours 0.02)
covey_scenario(cron 1 1 --hours 2)
covey_long_simulation(cron covey-sim --scenario cron --seed 1)
covey_scenario(drain 3 60)
covey_scenario(paused-move 4 4)
covey_scenario(unheard 2 10)
covey_scenario(hold-down 2 20 --loss 0)
covey_scenario(hold-down-lossy 10 300 --loss 0)
covey_scenario(hold-down-data 3 30)
covey_scenario(hold-down-faults 3 30)
covey_scenario(singleton 10 100)
covey_scenario(singleton-rules 1 5 --loss 0)
covey_scenario(singleton-restarts 5 50 --loss 0)
covey_scenario(takeover 20 300)
covey_scenario(join 3 60)
covey_scenario(join-cut 4 40)
covey_scenario(restore 6 60)
covey_simulation(restore-trio 3 30 covey-sim --scenario restore --nodes 3)
covey_scenario(growth 1 1 --loss 0 --nodes 18)
covey_long_simulation(growth covey-sim --scenario growth --loss 0)
covey_scenario(thief 2 20)
covey_scenario(divergence 3 60)
covey_scenario(merges 20 500)
covey_simulation(merges-trio 10 200 covey-sim --scenario merges --nodes 3)
covey_scenario(vip-outage 2 60)
covey_scenario(vip-isolated 2 60)
covey_scenario(vip-gaps 1 4)
covey_scenario(vip-last 4 60 --loss 0)
covey_scenario(vip-standby 2 20)
covey_scenario(rollout 2 20)
covey_scenario(pushes 4 40)
covey_scenario(builds 4 40)
covey_scenario(apps 4 40)
covey_scenario(links 40 1000)
# The Pi of an app's dependency returns just before the app's health timeout ends.
covey_found_seed(links-late-return covey-sim --scenario links --seed 868201143)
# In a split network, a server is to drop the login of an app that has not been tried without it.
covey_found_seed(links-early-unlink covey-sim --scenario links --seed 393)
covey_scenario(revisions 100 2000)
covey_simulation(revisions-trio 30 500 covey-sim --scenario revisions --nodes 3)
covey_scenario(canary 2 20)
covey_scenario(reloads 3 40)
covey_scenario(revision-rules 2 40)

# The label "script" keeps it out of the sanitizer run, which has no use for faulty programs.
add_test(NAME sim.old_bugs
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/old_bugs.py ${CMAKE_BINARY_DIR})
set_tests_properties(sim.old_bugs PROPERTIES LABELS "sim;script" TIMEOUT ${COVEY_TEST_TIMEOUT})
