# The example's PostgreSQL as a pair: its hooks alone, then with real agents, then under random faults.
find_program(SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)
file(GLOB programs CONFIGURE_DEPENDS test_*.py)
foreach(program IN LISTS programs)
  string(REGEX REPLACE ".*/test_(.*)\\.py" "\\1" subject ${program})
  add_test(NAME postgres.${subject} COMMAND ${SYSTEM_PYTHON} -B ${program} $<TARGET_FILE_DIR:agentd>)
  set_tests_properties(postgres.${subject} PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})
endforeach()
# The others run on the 32-bit system.
set_tests_properties(postgres.commands postgres.power_cuts postgres.rollback postgres.third
  postgres.settings
  PROPERTIES LABELS "lab;long")

covey_schedule()
