# SmartBiz on a PostgreSQL that each test starts for itself.
find_program(SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)
foreach(test IN ITEMS api import life move_in stock ui)
  add_test(NAME smartbiz.${test} COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_${test}.py
           $<TARGET_FILE_DIR:smartbiz-api>)
  set_tests_properties(smartbiz.${test} PROPERTIES LABELS smartbiz TIMEOUT ${COVEY_TEST_TIMEOUT}
                       ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
endforeach()
set_tests_properties(smartbiz.ui PROPERTIES LABELS "smartbiz;browser" SKIP_RETURN_CODE 77)
set_property(TEST smartbiz.stock APPEND PROPERTY LABELS seeded)

covey_schedule()
