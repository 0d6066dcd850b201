# covey_lab_test(NAME SOURCES file... LINKS target...): test_NAME.c becomes the program test_NAME and
# the ctest test lab.NAME. Lab tests make network namespaces: they need root and fail without.
function(covey_lab_test name)
  cmake_parse_arguments(TEST "" "" "LINKS;SOURCES" ${ARGN})
  add_executable(test_${name} test_${name}.c ${TEST_SOURCES})
  target_link_libraries(test_${name} PRIVATE ${TEST_LINKS} PkgConfig::CMOCKA)
  add_test(NAME lab.${name} COMMAND test_${name})
  # One at a time: they bound what a kernel may be late, which a busy machine spoils.
  set_tests_properties(lab.${name} PROPERTIES LABELS lab TIMEOUT 120 RUN_SERIAL TRUE)
endfunction()

covey_lab_test(edge SOURCES edge_fixture.c ../lib/netlab.c LINKS covey_vip)
target_link_options(test_edge PRIVATE -Wl,--wrap=os_clock_now)
covey_lab_test(edge_arp SOURCES edge_fixture.c ../lib/netlab.c LINKS covey_vip)
covey_lab_test(edge_changes SOURCES edge_fixture.c ../lib/netlab.c LINKS covey_vip)
covey_lab_test(uv_vip SOURCES vip_world.c edge_fixture.c ../lib/netlab.c LINKS covey_vip)
covey_lab_test(uv_vip_net SOURCES vip_world.c edge_fixture.c ../lib/netlab.c LINKS covey_vip)

# Flocks of real agents: flock.py and a program per subject, each with a network of its own.
find_program(SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)
file(GLOB programs CONFIGURE_DEPENDS test_*.py)
foreach(program IN LISTS programs)
  string(REGEX REPLACE ".*/test_(.*)\\.py" "\\1" subject ${program})
  add_test(NAME lab.${subject} COMMAND ${SYSTEM_PYTHON} ${program} $<TARGET_FILE_DIR:agentd>)
  set_tests_properties(lab.${subject} PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT}
                       ENVIRONMENT PYTHONDONTWRITEBYTECODE=1 SKIP_RETURN_CODE 77)
endforeach()
set_tests_properties(lab.notice lab.pair_failover lab.pair_witness PROPERTIES RUN_SERIAL TRUE)
# These need more than the default run installs: the package group "recipes", a server from
# conda-forge or built with Go, or an earlier release, which they build first.
set_tests_properties(
  lab.recipes lab.languages lab.offsite_faults lab.offsite_servers lab.oauth2_proxy lab.victorialogs
  lab.lego5 lab.gitea lab.images_data lab.previous_release lab.skipped_version
  lab.going_back lab.links_older lab.log_archive_update lab.offsite_older lab.older_cluster lab.openings
  lab.openings_compose lab.openings_ports lab.restore_beside_older lab.restore_points_older lab.revisions_upgrade
  lab.container_upgrade lab.home_assistant lab.watcher_older lab.default_copies_older
  PROPERTIES LABELS "lab;long")

# covey_whole_commands(NAME WORD): the test lab.NAME runs the cases that WORD stands for.
function(covey_whole_commands name word)
  add_test(NAME lab.${name} COMMAND ${SYSTEM_PYTHON} -B
           ${CMAKE_CURRENT_SOURCE_DIR}/test_whole_commands.py $<TARGET_FILE_DIR:agentd> ${word})
  set_tests_properties(lab.${name} PROPERTIES LABELS lab TIMEOUT 3600)
endfunction()

foreach(module IN ITEMS databases operations offsite points nodes)
  covey_whole_commands(whole_${module} ${module})
  covey_whole_commands(whole_${module}.others ${module}.others)
  covey_before_release(lab.whole_${module}.others)
endforeach()
covey_whole_commands(whole_commands.others commits.others)
covey_before_release(lab.whole_commands.others)
set_tests_properties(lab.whole_commands PROPERTIES TIMEOUT 3600)

# covey_short_form(SUBJECT CASE...): these cases of a journey are also the test lab.SUBJECT.short, so
# that the default run tries the wiring of that subject. --all runs only the journey.
function(covey_short_form subject)
  add_test(NAME lab.${subject}.short COMMAND ${SYSTEM_PYTHON} -B
           ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py $<TARGET_FILE_DIR:agentd>
           --no-earlier-steps ${ARGN})
  set_tests_properties(lab.${subject}.short PROPERTIES LABELS "lab;short" TIMEOUT ${COVEY_TEST_TIMEOUT})
endfunction()

covey_short_form(agent_build Builds.test_a_result_is_built_once_and_belongs_to_root Dependencies
  Downloads.test_only_a_wrong_url_is_the_commits_fault)
covey_short_form(good_push GoodPush.test_a_drained_pi_keeps_its_address_for_an_open_request)
covey_short_form(service_address ServiceAddress.test_a_drain_fails_no_call)
covey_short_form(catalog Catalog.test_1_alerts_as_the_manual_adds_them)
covey_short_form(ssh_commands SshCommands.test_a_limited_key SshCommands.test_looking_on_either_pi
  SshCommands.test_run_is_in_the_sandbox_of_the_app)
covey_short_form(second_week SecondWeek.test_1_an_app_gets_its_settings_before_its_first_push
  SecondWeek.test_2_a_live_database_goes_out_and_in)
covey_short_form(instants Instants.test_files_that_are_saved_in_place
  Instants.test_sqlite_in_each_mode Instants.test_a_backup_does_not_trust_size_and_time
  Instants.test_no_pause_lists_a_folder_that_keeps_gaining_files
  Instants.test_what_changes_during_the_transfer_comes_with_a_second_instant)
covey_short_form(watcher Cases.test_directories_links_and_removals_need_no_walk
  Cases.test_writes_through_an_overlay Cases.test_a_database_whose_log_alone_changes)
covey_short_form(images Images.test_1_one_command_for_each_of_three_images_on_port_80
  Images.test_2_an_image_is_not_root_and_is_apart_from_others)
covey_short_form(compose Compose.test_1_one_push_runs_all_services)
covey_short_form(devices Devices.test_1_a_denied_device_is_answered_with_the_setting
                 Devices.test_2_it_waits_for_its_device_and_gets_the_new_one)
covey_short_form(usb_disks UsbDisks.test_1_one_disk_takes_the_data_and_the_cards_keep_none
                 UsbDisks.test_3_an_unplugged_disk_stops_only_its_app)
covey_short_form(usb_folders UsbFolders.test_1_an_app_reads_and_writes_a_private_folder)
covey_short_form(languages Languages.test_a_static_site)
covey_short_form(app_files AppFiles.test_1_files_survive_a_push_and_are_copied)
covey_short_form(links_single Single.test_1_a_first_push_may_fail_after_the_link)
covey_short_form(restore_points Points.test_1_a_failed_push_names_the_command_that_undoes_it)
covey_short_form(newer_debian Upgrade.test_1_the_join_and_the_status_say_what_differs
  Upgrade.test_2_files_do_not_move_to_a_system_that_cannot_open_them
  Upgrade.test_7_the_upgrade_keeps_the_last_write_and_the_old_folder)
covey_short_form(system System.test_1_a_replaced_library_is_named_and_restarted)
covey_short_form(report Report)
covey_short_form(whole_commands Table config_set.refused config_set.disconnected
  db_import.disconnected restore_undo.unanswered restore_undo.disconnected)
covey_short_form(isolation Isolation.test_1_a_process_a_release_step_and_a_command_see_only_their_app)
covey_short_form(lock Lock.test_3_networks_and_how_often)
covey_short_form(data_verify Verify.test_1_the_first_copy_is_verified_and_damage_is_reported
  Verify.test_2_a_hook_checks_a_scratch_folder_when_idle_and_on_its_schedule)

# agentd of the next two releases as far as versions of the protocol go: its own objects, but for the
# one that knows them.
foreach(release IN ITEMS "next;1;2" "later;2;3")
  list(GET release 0 name)
  list(GET release 1 lowest)
  list(GET release 2 highest)
  get_target_property(links agentd LINK_LIBRARIES)
  add_executable(agentd_${name} $<TARGET_OBJECTS:agentd> ${CMAKE_SOURCE_DIR}/proto/wire/channel.c)
  target_compile_definitions(agentd_${name} PRIVATE ENVELOPE_VERSION_MIN=${lowest}
                                                    ENVELOPE_VERSION_MAX=${highest})
  target_link_libraries(agentd_${name} PRIVATE ${links})
endforeach()
# Agents that say they are of an earlier release, for tests of mixed versions.
foreach(release IN ITEMS "previous;0.7.0" "too_old;0.6.0")
  list(GET release 0 name)
  list(GET release 1 version)
  add_executable(agentd_${name} "$<FILTER:$<TARGET_OBJECTS:agentd>,EXCLUDE,/(main|activate)\\.c\\.o$>"
    ${CMAKE_SOURCE_DIR}/agent/main.c ${CMAKE_SOURCE_DIR}/agent/daemon/activate.c)
  target_compile_options(agentd_${name} PRIVATE -UCOVEY_VERSION -DCOVEY_VERSION="${version}")
  target_link_libraries(agentd_${name} PRIVATE ${links})
endforeach()
add_executable(failing_agentd failing_agentd.c ${CMAKE_SOURCE_DIR}/agent/daemon/os_trial.c)
target_link_libraries(failing_agentd PRIVATE covey_sys PkgConfig::SQLITE3)
# Loaded into agentd by test_points.py.
add_library(fault_points MODULE fault_points.c)
target_link_libraries(fault_points PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(fault_points PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

set_property(TEST lab.kills APPEND PROPERTY LABELS seeded)

covey_schedule()
