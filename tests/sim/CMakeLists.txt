# The pure layers on a virtual clock. Linked without libuv and sqlite: a stray call of theirs is a link
# error.
# Under sanitizers each seed takes some twenty times as long: they look for other faults than seeds do.
if(COVEY_SANITIZE)
  set(seeds_lease 1-150)
  set(seeds_flock 1-4)
  set(seeds_keys 1-8)
else()
  set(seeds_lease 1-600)
  set(seeds_flock 1-120)
  set(seeds_keys 1-60)
endif()

add_executable(sim_lease sim_lease.c lease_world.c lease_agent.c)
target_link_libraries(sim_lease PRIVATE covey_lease)
add_test(NAME sim.lease COMMAND sim_lease --seeds ${seeds_lease})
set_tests_properties(sim.lease PROPERTIES LABELS sim TIMEOUT 300)

# Its messages pass through the codec, so that they have their true sizes.
add_executable(sim_crowd sim_crowd.c crowd.c crowd_run.c crowd_view.c ${CMAKE_SOURCE_DIR}/tests/lib/simnet.c)
target_link_libraries(sim_crowd PRIVATE covey_member covey_record covey_wire m)
add_test(NAME sim.flock COMMAND sim_crowd --seeds ${seeds_flock})
set_tests_properties(sim.flock PROPERTIES LABELS sim TIMEOUT 300)

add_executable(sim_keys sim_keys.c keys_world.c keys_life.c ${CMAKE_SOURCE_DIR}/tests/lib/simnet.c)
target_link_libraries(sim_keys PRIVATE covey_keys m)
add_test(NAME sim.keys COMMAND sim_keys --seeds ${seeds_keys})
set_tests_properties(sim.keys PROPERTIES LABELS sim TIMEOUT 300)

# Whole nodes.
add_executable(covey-sim covey_sim.c scenarios.c faults.c cluster.c cluster_agent.c
  cluster_machine.c cluster_client.c scenarios_vip.c scenarios_rollout.c cluster_git.c cluster_check.c cluster_thief.c cluster_canary.c cluster_services.c cluster_applier.c scenarios_applier.c figures.c world.c replay.c crowd.c crowd_run.c crowd_view.c
  ${CMAKE_SOURCE_DIR}/tests/lib/simnet.c)
target_link_libraries(covey-sim PRIVATE covey_core covey_wire m)

# covey_scenario(NAME SEEDS SEEDS_SANITIZED): more seeds are a matter of the same command.
function(covey_scenario name seeds sanitized)
  if(COVEY_SANITIZE)
    set(seeds ${sanitized})
  endif()
  add_test(NAME sim.${name} COMMAND covey-sim --scenario ${name} --seeds ${seeds})
  set_tests_properties(sim.${name} PROPERTIES LABELS sim TIMEOUT 300)
endfunction()

covey_scenario(replay 1 1)
# Nobody is even suspected whose datagrams alone are lost.
foreach(nodes 2 5)
  add_test(NAME sim.datagrams-${nodes} COMMAND covey-sim --scenario datagrams --nodes ${nodes} --hours 20 --seeds 1-2)
  set_tests_properties(sim.datagrams-${nodes} PROPERTIES LABELS sim TIMEOUT 300)
endforeach()
# A restart does not delay the next verdict.
foreach(nodes 2 16)
  add_test(NAME sim.restarts-${nodes} COMMAND covey-sim --scenario restarts --nodes ${nodes} --seeds 1-5)
  set_tests_properties(sim.restarts-${nodes} PROPERTIES LABELS sim TIMEOUT 300)
endforeach()
covey_scenario(pair 1-200 1-10)
covey_scenario(trio 1-100 1-5)
covey_scenario(five 1-40 1-3)
covey_scenario(services 1-30 1-3)
covey_scenario(applier 1-30 1-2)
covey_scenario(many 1-4 1-1)
covey_scenario(restart-storm 1-50 1-5)
covey_scenario(updates 1-40 1-2)
covey_scenario(cron 1-1 1-1)
covey_scenario(drain 1-60 1-3)
covey_scenario(join 1-60 1-3)
covey_scenario(thief 1-20 1-2)
covey_scenario(divergence 1-60 1-3)
covey_scenario(vip-outage 1-60 1-2)
covey_scenario(vip-isolated 1-60 1-2)
covey_scenario(vip-gaps 1-4 1-1)
covey_scenario(rollout 1-20 1-2)
covey_scenario(canary 1-20 1-2)
