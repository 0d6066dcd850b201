# The interpreter for which Debian packages python3-jsonschema and python3-yaml.
find_program(SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)
add_test(NAME unit.schemas
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_schemas.py $<TARGET_FILE:covey-schema>
          ${CMAKE_SOURCE_DIR}/provisioning/schemas)
set_tests_properties(unit.schemas PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME unit.schema_versions
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_versions.py $<TARGET_FILE:covey-schema>)
add_test(NAME unit.schema_types COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_types.py)
set_tests_properties(unit.schema_versions unit.schema_types
  PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT})

covey_schedule()
