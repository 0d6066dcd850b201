pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)

# covey_schedule(): applies schedule.txt to the tests of the current folder. Call it at its end.
function(covey_schedule)
  set(schedule ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/schedule.txt)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${schedule})
  get_directory_property(own_tests TESTS)
  file(STRINGS ${schedule} rows REGEX "^[a-z]")
  foreach(row IN LISTS rows)
    string(REGEX MATCHALL "[^ ]+" labels "${row}")
    list(POP_FRONT labels test seconds slots)
    if(test IN_LIST own_tests)
      # ctest fills each free slot at once, so a wide test that does not start early starts last.
      math(EXPR cost "${seconds} * ${slots}")
      set_tests_properties(${test} PROPERTIES PROCESSORS ${slots} COST ${cost})
      set_property(TEST ${test} APPEND PROPERTY LABELS ${labels})
    endif()
  endforeach()
endfunction()

# covey_before_release(TEST...): these run with tests/run.sh --release, and all others with --all.
function(covey_before_release)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS release)
endfunction()

# covey_machine_test(NAME COMMAND...): a test for --release that needs the whole machine, and so runs alone.
function(covey_machine_test name)
  add_test(NAME ${name} COMMAND ${ARGN} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES TIMEOUT 7200 RUN_SERIAL TRUE SKIP_RETURN_CODE 77)
  covey_before_release(${name})
endfunction()

# Seconds until ctest ends a test. This limit only catches hangs, so it is far above the
# 10 minutes that a journey can take beside others. LIMIT_S in lab/flock.py is a little lower.
set(COVEY_TEST_TIMEOUT 1800)

add_subdirectory(unit)
add_subdirectory(lab)
add_subdirectory(campaign)
add_subdirectory(k3s)
add_subdirectory(shim)
add_subdirectory(fuzz)
add_subdirectory(schema)
add_subdirectory(portable)
add_subdirectory(agentctl)
add_subdirectory(workloads)
add_subdirectory(smartbiz)
add_subdirectory(postgres)
add_subdirectory(pipeline)
add_subdirectory(sim)
add_subdirectory(model)

add_test(NAME layers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_layers.sh)
add_test(NAME docs
  COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/check_docs.py $<TARGET_FILE:agentctl>)
add_test(NAME docs.limits COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/check_limits.py)
add_test(NAME docs.reference
  COMMAND /usr/bin/python3 ${CMAKE_SOURCE_DIR}/tools/reference.py $<TARGET_FILE_DIR:agentctl>)
set_tests_properties(docs.reference PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME sentences COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/check_sentences.py)
add_test(NAME layers.self COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_layers.sh --self-test)
add_test(NAME lint.self COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint.sh --self-test)
set_tests_properties(lint.self PROPERTIES LABELS lint TIMEOUT 300)
# The label "script" marks tests that run no C code, which the sanitizer run leaves out.
set_tests_properties(layers layers.self sentences docs.limits
  PROPERTIES LABELS "unit;script" TIMEOUT ${COVEY_TEST_TIMEOUT})

add_test(NAME unit.run_summary
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_summary.py)
add_test(NAME unit.steps COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_steps.py)
add_test(NAME unit.run_release
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_release.py)
set_tests_properties(unit.run_summary unit.steps unit.run_release
  PROPERTIES LABELS "unit;script" TIMEOUT ${COVEY_TEST_TIMEOUT})

add_test(NAME unit.card
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/provisioning/test_card.py)
add_test(NAME unit.row
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/provisioning/test_upgrade.py)
add_test(NAME unit.powershell
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/provisioning/test_powershell.py)
set_tests_properties(unit.card unit.row unit.powershell PROPERTIES LABELS "unit;script"
  TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.wifi_watcher
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/provisioning/test_wifi.py)
set_tests_properties(unit.wifi_watcher PROPERTIES LABELS "unit;script" TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME lab.maintainer_scripts
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/provisioning/test_maintainer_scripts.py)
set_tests_properties(lab.maintainer_scripts PROPERTIES LABELS lab SKIP_RETURN_CODE 77
  TIMEOUT ${COVEY_TEST_TIMEOUT})

add_test(NAME lab.reach COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/provisioning/test_reach.py)
set_tests_properties(lab.reach PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})

foreach(subject IN ITEMS setup software first_boot readme)
  add_test(NAME lab.${subject}
    COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/provisioning/test_${subject}.py
            ${CMAKE_BINARY_DIR})
  set_tests_properties(lab.${subject} PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})
endforeach()

add_test(NAME unit.dashboards
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/monitoring/test_dashboards.py)
set_tests_properties(unit.dashboards PROPERTIES LABELS "unit;script" TIMEOUT ${COVEY_TEST_TIMEOUT})
# The example's alerts, as Prometheus evaluates them.
add_test(NAME unit.alerts
  COMMAND promtool test rules ${CMAKE_CURRENT_SOURCE_DIR}/monitoring/alerts_test.yml)
set_tests_properties(unit.alerts PROPERTIES LABELS "unit;script" TIMEOUT ${COVEY_TEST_TIMEOUT})

# The demonstration, checked: a flock of two Pis in namespaces, from the join to a power cut. Its name
# keeps it apart from other build folders' and from a demo that somebody looks at.
string(SHA1 build_name ${CMAKE_BINARY_DIR})
string(SUBSTRING ${build_name} 0 8 build_name)
add_test(NAME e2e.demo COMMAND ${CMAKE_SOURCE_DIR}/provisioning/demo.sh --check
  --name e2e-${build_name} --build ${CMAKE_BINARY_DIR})
# It runs alone because it checks how soon clients are answered after a power cut.
set_tests_properties(e2e.demo PROPERTIES LABELS e2e TIMEOUT ${COVEY_TEST_TIMEOUT} RUN_SERIAL TRUE)
if(CMAKE_LIBRARY_ARCHITECTURE STREQUAL x86_64-linux-gnu) # the machine runs this system's programs
  covey_machine_test(kernel.cgroup_v2
    ${SYSTEM_PYTHON} -B tests/kernel/test_cgroup_v2.py $<TARGET_FILE_DIR:agentd>)
  covey_machine_test(kernel.systemd tests/systemd/run --build ${CMAKE_BINARY_DIR})
  covey_machine_test(kernel.wifi_vip tests/wifi/vip --build ${CMAKE_BINARY_DIR})
  covey_machine_test(kernel.wifi_gossip
    tests/wifi/vm.sh -p 3 -t 1500 tests/wifi/gossip.sh 10 $<TARGET_FILE_DIR:agentd>)
  covey_machine_test(kernel.wifi_reconnect tests/wifi/vm.sh -p 1 -t 900 tests/wifi/reconnect.sh)
  covey_machine_test(kernel.arm tests/arm/run)
  set_tests_properties(kernel.arm PROPERTIES FIXTURES_REQUIRED download) # for its build for armhf
endif()

add_subdirectory(e2e)
add_subdirectory(bench)
add_subdirectory(systemd)

covey_schedule()
