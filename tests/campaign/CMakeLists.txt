set(soak ${CMAKE_SOURCE_DIR}/tests/soak --programs $<TARGET_FILE_DIR:agentd>)
set(checks ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_checks.py $<TARGET_FILE_DIR:agentd>)

add_test(NAME campaign.promises COMMAND ${checks} Promises)
set_tests_properties(campaign.promises PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})

add_test(NAME campaign.lone_boot COMMAND ${soak} 1 1 --data --only lone_boot)
add_test(NAME campaign.rounds COMMAND ${soak} 1 4)
add_test(NAME campaign.stories COMMAND ${soak} 1 8 --data)
add_test(NAME campaign.checks COMMAND ${checks} Sabotage)
add_test(NAME campaign.data_checks COMMAND ${checks} DataSabotage)
set(before_release campaign.rounds campaign.stories campaign.checks campaign.data_checks)
set_tests_properties(campaign.lone_boot ${before_release} PROPERTIES LABELS "lab;long" TIMEOUT 3600)
# Their choices are fixed, but not their timing. tests/search.py runs them with new seeds.
covey_before_release(${before_release})

covey_schedule()
