# What users install: the Debian packages of this source, checked by lintian and installed by the README.
set(packages ${CMAKE_BINARY_DIR}/packages)

# covey_package_test(NAME RELEASE COMMAND...): the test package.NAME, which needs that Debian's packages.
function(covey_package_test name release)
  add_test(NAME package.${name} COMMAND ${ARGN} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(package.${name} PROPERTIES FIXTURES_REQUIRED packages_${release} LABELS package
                       TIMEOUT 1600)
endfunction()

# covey_package_journey(NAME RELEASE PROGRAM): a journey on two containers of that Debian.
function(covey_package_journey name release program)
  covey_package_test(${name} ${release} ${SYSTEM_PYTHON} -B ${program} ${packages}/${release} ${release})
endfunction()

foreach(release IN ITEMS 12 13)
  add_test(NAME package.build.${release} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/make-packages ${release}
           ${CMAKE_BINARY_DIR} ${packages}/${release})
  # Its first run may install that Debian and compile there.
  set_tests_properties(package.build.${release} PROPERTIES FIXTURES_SETUP packages_${release}
                       LABELS package TIMEOUT 3600)
  covey_package_test(lintian.${release} ${release} sh -ec
    [[lintian --allow-root --fail-on error,warning --tag-display-limit 0 "$0"/*.deb]] ${packages}/${release})
  covey_package_journey(catalog.${release} ${release} test_catalog.py)
  # The others wait for the packages, so their build counts with the time of a journey.
  covey_schedule(SLOTS 3 TESTS package.build.${release}=330)
  covey_schedule(SLOTS 2 TESTS package.lintian.${release}=20)
endforeach()
covey_package_journey(links 13 test_links.py)
covey_package_journey(add 13 test_add.py)
covey_package_journey(install 12 test_install.py)
covey_schedule(SLOTS 3 TESTS package.links=300)
covey_schedule(SLOTS 2 TESTS package.install=120)
set_tests_properties(package.add package.catalog.12 package.catalog.13
                     PROPERTIES LABELS "package;long" RUN_SERIAL TRUE)
covey_package_journey(newer_debian 12 test_newer_debian.py)
set_tests_properties(package.newer_debian PROPERTIES FIXTURES_REQUIRED "packages_12;packages_13"
                     LABELS "package;long" RUN_SERIAL TRUE TIMEOUT 3600)
# Like the 32-bit lab tests, this needs a kernel that runs i386 programs.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64" AND CMAKE_SIZEOF_VOID_P EQUAL 8)
  add_test(NAME package.build.12-i386 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/make-packages 12-i386
           ${CMAKE_BINARY_DIR} ${packages}/12-i386)
  covey_package_journey(word_sizes 12-i386 test_word_sizes.py)
  set_tests_properties(package.build.12-i386 PROPERTIES FIXTURES_SETUP packages_12-i386)
  set_tests_properties(package.word_sizes PROPERTIES FIXTURES_REQUIRED "packages_12-i386;packages_12")
  set_tests_properties(package.build.12-i386 package.word_sizes
                       PROPERTIES LABELS "package;long" RUN_SERIAL TRUE TIMEOUT 3600)
endif()

add_test(NAME lab.release
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_SOURCE_DIR}/tests/provisioning/test_release.py ${CMAKE_BINARY_DIR})
set_tests_properties(lab.release PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})
