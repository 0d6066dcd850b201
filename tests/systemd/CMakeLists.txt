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
endforeach()
covey_package_journey(links 13 test_links.py)
covey_package_journey(add 13 test_add.py)
covey_package_journey(hardware 12 test_hardware.py)
covey_package_journey(install 12 test_install.py)
covey_package_journey(newer_debian 12 test_newer_debian.py)
set_tests_properties(package.newer_debian PROPERTIES FIXTURES_REQUIRED "packages_12;packages_13")
covey_package_test(shutdown 12 ${CMAKE_CURRENT_SOURCE_DIR}/shutdown ${packages}/12 12)
set(long_journeys package.add package.catalog.12 package.catalog.13 package.newer_debian
                  package.hardware package.shutdown)
# Like the 32-bit lab tests, this needs a kernel that runs i386 programs.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64" AND CMAKE_SIZEOF_VOID_P EQUAL 8)
  add_test(NAME package.build.12-i386 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/make-packages 12-i386
           ${CMAKE_BINARY_DIR} ${packages}/12-i386)
  covey_package_journey(word_sizes 12-i386 test_word_sizes.py)
  set_tests_properties(package.build.12-i386 PROPERTIES FIXTURES_SETUP packages_12-i386)
  set_tests_properties(package.word_sizes PROPERTIES FIXTURES_REQUIRED "packages_12-i386;packages_12")
  list(APPEND long_journeys package.build.12-i386 package.word_sizes)
endif()
set_tests_properties(${long_journeys} PROPERTIES LABELS package RUN_SERIAL TRUE TIMEOUT 3600)
covey_before_release(${long_journeys})

# What a release publishes, on each system that it has packages for.
set(download ${CMAKE_SOURCE_DIR}/build/covey-${PROJECT_VERSION}.zip)
covey_machine_test(package.download provisioning/download.sh)
set_tests_properties(package.download PROPERTIES FIXTURES_SETUP download)
foreach(release IN ITEMS 12 13)
  foreach(architecture IN ITEMS arm64 armhf)
    set(name package.download.${release}-${architecture})
    covey_machine_test(${name} tests/arm/install ${download} ${release} ${architecture})
    set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED download)
  endforeach()
endforeach()

cmake_host_system_information(RESULT own_release QUERY DISTRIB_VERSION_ID)
covey_machine_test(package.life tests/systemd/packages ${packages}/${own_release})
covey_machine_test(package.cards tests/systemd/cards ${packages}/12 12)
covey_machine_test(package.first_boot tests/systemd/first-boot ${packages}/12 12)
covey_machine_test(package.upgrade ${SYSTEM_PYTHON} -B tests/systemd/test_upgrade.py ${packages}/${own_release})
set_tests_properties(package.life package.upgrade PROPERTIES FIXTURES_REQUIRED packages_${own_release})
set_tests_properties(package.cards package.first_boot PROPERTIES FIXTURES_REQUIRED packages_12)

# These need no packages, or make their own.
covey_machine_test(package.names ${SYSTEM_PYTHON} -B tests/provisioning/test_package_names.py)
covey_machine_test(package.cards_from_source tests/systemd/cards-from-source)
covey_machine_test(package.compile ${SYSTEM_PYTHON} -B tests/systemd/test_install.py --compile 13)
covey_machine_test(package.isolation tests/systemd/isolation ${CMAKE_BINARY_DIR})
covey_machine_test(package.networks tests/systemd/isolation ${CMAKE_BINARY_DIR}
                   container_network favourites vpn host_network home_assistant)

add_test(NAME lab.download
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_SOURCE_DIR}/tests/provisioning/test_download.py ${CMAKE_BINARY_DIR})
add_test(NAME lab.release
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_SOURCE_DIR}/tests/provisioning/test_release.py ${CMAKE_BINARY_DIR})
set_tests_properties(lab.download lab.release PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})

covey_schedule()
