pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)

# covey_schedule(SLOTS n TESTS test=seconds...): how ctest runs these tests beside others.
#
# tests/run.sh gives ctest five slots per core. A test that mostly waits takes
# one slot, and a test that keeps a core busy takes four. The seconds are its usual duration; long
# tests start first. From 40 slot-seconds on, a test is a journey, which the default run leaves out.
function(covey_schedule)
  cmake_parse_arguments(ARG "" SLOTS TESTS ${ARGN})
  foreach(entry IN LISTS ARG_TESTS)
    string(REPLACE "=" ";" entry ${entry})
    list(GET entry 0 test)
    list(GET entry 1 seconds)
    # ctest fills each free slot at once, so a wide test that does not start early starts last.
    math(EXPR cost "${seconds} * ${ARG_SLOTS}")
    set_tests_properties(${test} PROPERTIES PROCESSORS ${ARG_SLOTS} COST ${cost})
    if(cost GREATER_EQUAL 40)
      set_property(TEST ${test} APPEND PROPERTY LABELS journey)
    endif()
  endforeach()
endfunction()

# Seconds until ctest ends a test. This limit only catches hangs, so it is far above the
# usual duration. LIMIT_S in lab/flock.py is a little lower.
set(COVEY_TEST_TIMEOUT 600)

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
set_tests_properties(unit.run_summary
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
covey_schedule(SLOTS 1 TESTS unit.card=50)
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
covey_schedule(SLOTS 1 TESTS lab.setup=70 lab.first_boot=60 lab.software=45)
covey_schedule(SLOTS 2 TESTS lab.readme=50)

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
set_tests_properties(e2e.demo PROPERTIES LABELS "e2e;journey" TIMEOUT ${COVEY_TEST_TIMEOUT} RUN_SERIAL TRUE)
if(CMAKE_LIBRARY_ARCHITECTURE STREQUAL x86_64-linux-gnu) # the machine runs this system's programs
  add_test(NAME kernel.cgroup_v2
    COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/kernel/test_cgroup_v2.py $<TARGET_FILE_DIR:agentd>)
  set_tests_properties(kernel.cgroup_v2 PROPERTIES LABELS long TIMEOUT 3600 RUN_SERIAL TRUE)
endif()

add_subdirectory(e2e)
add_subdirectory(bench)
add_subdirectory(systemd)
