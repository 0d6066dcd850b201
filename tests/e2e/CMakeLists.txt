add_executable(page_server page_server.c ${CMAKE_SOURCE_DIR}/tests/lib/status_fixture.c)
target_link_libraries(page_server PRIVATE covey_web)

find_program(SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)
add_test(NAME e2e.page
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_page.py $<TARGET_FILE:page_server>)
set_tests_properties(e2e.page PROPERTIES LABELS e2e TIMEOUT ${COVEY_TEST_TIMEOUT}
                     ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)

# Two living agents, in Chromium by Playwright.
add_test(NAME e2e.live
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_live.py $<TARGET_FILE_DIR:agentd>)
set_tests_properties(e2e.live PROPERTIES LABELS e2e TIMEOUT ${COVEY_TEST_TIMEOUT}
                     ENVIRONMENT PYTHONDONTWRITEBYTECODE=1 SKIP_RETURN_CODE 77)

# The view of one app, on a bootstrapped cluster.
add_test(NAME e2e.app_view
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_app_view.py $<TARGET_FILE_DIR:agentd>)
set_tests_properties(e2e.app_view PROPERTIES LABELS e2e TIMEOUT ${COVEY_TEST_TIMEOUT}
                     ENVIRONMENT PYTHONDONTWRITEBYTECODE=1 SKIP_RETURN_CODE 77)

# A device that has signed in does an app's daily work, at a phone's width.
add_test(NAME e2e.page_actions
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_page_actions.py $<TARGET_FILE_DIR:agentd>)
add_test(NAME e2e.page_add_app
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_page_add_app.py $<TARGET_FILE_DIR:agentd>)
set_tests_properties(e2e.page_actions e2e.page_add_app PROPERTIES LABELS e2e TIMEOUT ${COVEY_TEST_TIMEOUT}
                     ENVIRONMENT PYTHONDONTWRITEBYTECODE=1 SKIP_RETURN_CODE 77)

# The demonstration with everything that watches it.
add_test(NAME e2e.monitoring
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_monitoring.py ${CMAKE_BINARY_DIR})
set_tests_properties(e2e.monitoring PROPERTIES LABELS e2e TIMEOUT ${COVEY_TEST_TIMEOUT} ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)

# The commands of docs/tutorial.md, on the demo. Its app installs a package from PyPI.
add_test(NAME e2e.tutorial
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_tutorial.py ${CMAKE_BINARY_DIR})
add_test(NAME e2e.tutorial_connected
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_tutorial_connected.py ${CMAKE_BINARY_DIR})
add_test(NAME e2e.guides
  COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_guides.py ${CMAKE_BINARY_DIR})
set_tests_properties(e2e.guides e2e.tutorial e2e.tutorial_connected PROPERTIES LABELS "e2e;long"
                     TIMEOUT ${COVEY_TEST_TIMEOUT}
                     ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)

covey_schedule()
