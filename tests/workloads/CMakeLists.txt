# The real programs on ports of the loopback interface, driven by curl and jq.
foreach(test IN ITEMS rest_api bad_input stop metrics_app batch_job log_generator)
  add_test(NAME workloads.${test}
           COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/${test}.sh $<TARGET_FILE_DIR:rest-api>)
  set_tests_properties(workloads.${test} PROPERTIES LABELS workloads TIMEOUT ${COVEY_TEST_TIMEOUT})
endforeach()

add_test(NAME workloads.notifications
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_notifications.py $<TARGET_FILE_DIR:alert-sender>)
set_tests_properties(workloads.notifications PROPERTIES LABELS workloads TIMEOUT ${COVEY_TEST_TIMEOUT})

add_test(NAME workloads.source
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_source.py $<TARGET_FILE_DIR:agentctl>)
set_tests_properties(workloads.source PROPERTIES LABELS workloads TIMEOUT ${COVEY_TEST_TIMEOUT})

add_test(NAME workloads.alone
  COMMAND ${CMAKE_CTEST_COMMAND} --build-and-test ${CMAKE_SOURCE_DIR}/workloads ${CMAKE_CURRENT_BINARY_DIR}/alone
          --build-generator Ninja --build-noclean
          --test-command bash ${CMAKE_CURRENT_SOURCE_DIR}/batch_job.sh ${CMAKE_CURRENT_BINARY_DIR}/alone/bin)
set_tests_properties(workloads.alone PROPERTIES LABELS "workloads;long" TIMEOUT ${COVEY_TEST_TIMEOUT})

covey_schedule()
