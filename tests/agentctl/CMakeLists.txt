add_test(NAME unit.agentctl_golden
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_golden.py $<TARGET_FILE:agentctl>)
add_test(NAME unit.agentctl_push
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_push.py $<TARGET_FILE:agentctl>)
add_test(NAME unit.agentctl_hook
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_hook.py $<TARGET_FILE:agentctl>)
add_test(NAME unit.agentctl_completion
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_completion.py $<TARGET_FILE:agentctl>)
add_test(NAME unit.agentctl_backup
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_backup.py $<TARGET_FILE:agentctl>)
add_test(NAME unit.agentctl_k3s_data
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_k3s_data.py $<TARGET_FILE:agentctl>)
set_tests_properties(unit.agentctl_k3s_data PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.agentctl_options
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_options.py $<TARGET_FILE:agentctl>)
add_test(NAME unit.agentctl_input
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_input.py $<TARGET_FILE:agentctl>)
add_test(NAME unit.agentctl_saved_files
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_saved_files.py $<TARGET_FILE:agentctl>)
add_test(NAME lab.pasted_keys
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_keys.py $<TARGET_FILE:agentctl>)
set_tests_properties(lab.pasted_keys PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME lab.files_work
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_files_work.py $<TARGET_FILE:agentctl>)
set_tests_properties(lab.files_work PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.agentctl_unsupported
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_unsupported.py $<TARGET_FILE:agentctl>)
add_test(NAME unit.agentctl_advice
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_advice.py $<TARGET_FILE:agentctl>)
set_tests_properties(unit.agentctl_advice unit.agentctl_unsupported PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
set_tests_properties(unit.agentctl_saved_files unit.agentctl_input unit.agentctl_options unit.agentctl_golden unit.agentctl_push unit.agentctl_hook unit.agentctl_completion unit.agentctl_backup PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_executable(test_parse_commands parse_commands.c)
target_link_libraries(test_parse_commands PRIVATE covey_agentctl)
add_test(NAME unit.agentctl_suggestions
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_suggestions.py $<TARGET_FILE:test_parse_commands>)
set_tests_properties(unit.agentctl_suggestions PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.agentctl_rights
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_rights.py $<TARGET_FILE:agentctl>)
set_tests_properties(unit.agentctl_rights PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.agentctl_settings
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_settings.py $<TARGET_FILE:agentctl>)
set_tests_properties(unit.agentctl_settings PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.agentctl_waiting
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_waiting.py $<TARGET_FILE:agentctl>)
set_tests_properties(unit.agentctl_waiting PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.agentctl_progress
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_progress.py $<TARGET_FILE:agentctl>)
set_tests_properties(unit.agentctl_progress PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.agentctl_catalog
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_catalog.py $<TARGET_FILE:agentctl>)
set_tests_properties(unit.agentctl_catalog PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.agentctl_languages
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_languages.py $<TARGET_FILE:agentctl>)
set_tests_properties(unit.agentctl_languages PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})

add_executable(test_plan_compose plan_compose.c ../lib/compose_fixture.c)
target_link_libraries(test_plan_compose PRIVATE covey_agentctl)
foreach(name compose compose_data compose_grants compose_keys compose_pages compose_protections
    compose_random compose_variables)
  add_test(NAME unit.agentctl_${name}
    COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${name}.py $<TARGET_FILE:test_plan_compose>)
  set_tests_properties(unit.agentctl_${name} PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
endforeach()
set_tests_properties(unit.agentctl_compose_random PROPERTIES SKIP_RETURN_CODE 77)

add_executable(test_adapt_entry adapt_entry.c)
target_link_libraries(test_adapt_entry PRIVATE covey_agentctl)
add_test(NAME unit.agentctl_store
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_store.py $<TARGET_FILE:test_adapt_entry>)
set_tests_properties(unit.agentctl_store PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})

covey_schedule()
