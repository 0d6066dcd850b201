# What users install: the Debian packages of this build, checked by lintian and installed by the README.
set(packages ${CMAKE_BINARY_DIR}/packages)
add_test(NAME package.build COMMAND sh -ec [[rm -rf "$2" && "$0" --compiled "$1" --output "$2"]]
  ${CMAKE_SOURCE_DIR}/provisioning/package.sh ${CMAKE_BINARY_DIR} ${packages})
add_test(NAME package.lintian COMMAND sh -ec
  [[lintian --allow-root --fail-on error,warning --tag-display-limit 0 "$0"/*.deb]] ${packages})
add_test(NAME package.install
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_install.py ${packages})
set_tests_properties(package.build PROPERTIES FIXTURES_SETUP packages)
set_tests_properties(package.lintian package.install PROPERTIES FIXTURES_REQUIRED packages)
set_tests_properties(package.build package.lintian package.install PROPERTIES LABELS package TIMEOUT 1600)
# The other two wait for package.build, so it counts with their time.
covey_schedule(SLOTS 2 TESTS package.build=150 package.lintian=20 package.install=120)

add_test(NAME package.add COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_add.py ${packages})
set_tests_properties(package.add PROPERTIES FIXTURES_REQUIRED packages LABELS "package;long" TIMEOUT 1600
                     RUN_SERIAL TRUE)

add_test(NAME lab.release
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_SOURCE_DIR}/tests/provisioning/test_release.py ${CMAKE_BINARY_DIR})
set_tests_properties(lab.release PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})
