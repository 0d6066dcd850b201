add_test(NAME campaign.rounds
  COMMAND ${CMAKE_SOURCE_DIR}/tests/soak 1 4 --programs $<TARGET_FILE_DIR:agentd>)
add_test(NAME campaign.checks
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_checks.py $<TARGET_FILE_DIR:agentd>)
set_tests_properties(campaign.rounds campaign.checks PROPERTIES LABELS "lab;long" TIMEOUT 1800)
# Its choices are fixed, but not their timing. tests/search.py runs it with new seeds.
covey_before_release(campaign.rounds campaign.checks)

covey_schedule()
