# A real Kubernetes starts in each: they take longer than others, and much of the processor.
foreach(subject IN ITEMS stand_in k3s bare before move objects picture servers services addresses faults adopt
                         datastore volumes sops appliers hand_over pushed_source)
  add_test(NAME k3s.${subject}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/programs.sh
                   ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py
                   $<TARGET_FILE_DIR:agentd>)
  set_tests_properties(k3s.${subject} PROPERTIES LABELS k3s TIMEOUT ${COVEY_TEST_TIMEOUT}
                       ENVIRONMENT PYTHONDONTWRITEBYTECODE=1 SKIP_RETURN_CODE 77)
endforeach()

covey_schedule()
