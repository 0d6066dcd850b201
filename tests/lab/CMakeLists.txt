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
  covey_schedule(SLOTS 1 TESTS lab.${subject}=20)
endforeach()
# Those that take much longer than that, or more CPU time.
covey_schedule(SLOTS 1 TESTS
  lab.access=30 lab.canary=45 lab.data_keep=30 lab.data_transfer=30 lab.headline=65
  lab.isolation=45 lab.join=40 lab.keys=65 lab.leave=55 lab.names=105 lab.network=70
  lab.paths=55 lab.people=45 lab.points=45 lab.pool=40 lab.push=75 lab.remote=65
  lab.remotes=50 lab.replace=55 lab.smartbiz=90)
covey_schedule(SLOTS 2 TESTS lab.links=150 lab.links_queues=150 lab.links_single=90 lab.log_archive=120 lab.log_archive_update=90)
covey_schedule(SLOTS 2 TESTS lab.door=45 lab.example=60 lab.orders=130 lab.links_neighbours=90)
covey_schedule(SLOTS 1 TESTS lab.dhcp=50 lab.new_address=70 lab.one_pi_off=40 lab.data_default=40)
covey_schedule(SLOTS 1 TESTS lab.pair=40 lab.pair_stale=45)
covey_schedule(SLOTS 1 TESTS lab.power_cut=30 lab.full_card=35 lab.survivor=90 lab.report=130)
covey_schedule(SLOTS 1 TESTS lab.late_member=90 lab.full_card_data=60 lab.copy_after_move=40)
covey_schedule(SLOTS 1 TESTS lab.failed_card=120 lab.current=400 lab.current_transfer=15)
set_tests_properties(lab.current PROPERTIES TIMEOUT 1800)
covey_schedule(SLOTS 1 TESTS lab.newer_debian=200)
covey_schedule(SLOTS 1 TESTS lab.builds=90 lab.pre_update=45 lab.packages=70 lab.programs=30 lab.main_job=50)
# The longest of the default run, which start first.
covey_schedule(SLOTS 1 TESTS lab.changes=39 lab.comes_up=39 lab.cron=35 lab.data_interrupted=35
  lab.update=35 lab.state=35 lab.services=30 lab.suspend=30 lab.versions=30 lab.row=30)
covey_schedule(SLOTS 1 TESTS lab.service_address=80 lab.shortages=200 lab.summary=190)
covey_schedule(SLOTS 1 TESTS lab.merge=70 lab.other_port=120 lab.releases=240 lab.ssh_commands=120)
covey_schedule(SLOTS 1 TESTS lab.apps=80 lab.app_settings=45 lab.second_week=70 lab.app_upgrade=60)
covey_schedule(SLOTS 1 TESTS lab.app_remedies=200)
covey_schedule(SLOTS 1 TESTS lab.connected=90 lab.connected_faults=150 lab.connected_older=60)
set_tests_properties(lab.connected_older PROPERTIES LABELS "lab;long" TIMEOUT 1800)
covey_schedule(SLOTS 2 TESTS lab.catalog=200)
covey_schedule(SLOTS 1 TESTS lab.going_back=150 lab.commit_faults=200 lab.commit_older=120)
set_tests_properties(lab.commit_older PROPERTIES LABELS "lab;long" TIMEOUT 1800)
covey_schedule(SLOTS 1 TESTS lab.app_files=150 lab.app_offsite=90)
covey_schedule(SLOTS 1 TESTS lab.recreate=90 lab.safe_app=30 lab.app_mistakes=45)
covey_schedule(SLOTS 1 TESTS lab.data_verify=50 lab.start_first=90 lab.good_push=60 lab.acme=55 lab.https=30)
covey_schedule(SLOTS 1 TESTS lab.languages=90)
covey_schedule(SLOTS 1 TESTS lab.system=400)
set_tests_properties(lab.system PROPERTIES TIMEOUT 1200)
covey_schedule(SLOTS 2 TESTS lab.recipes=210 lab.source=30)
covey_schedule(SLOTS 1 TESTS lab.isolation=140 lab.ready=80 lab.data_back=30 lab.offsite=100 lab.offsite_fire=80)
covey_schedule(SLOTS 1 TESTS lab.policy=35 lab.policy_apps=90 lab.policy_k3s=40 lab.unenforced=40)
covey_schedule(SLOTS 1 TESTS lab.isolation_exceptions=70 lab.shortages_blame=150)
# They run restic some hundred times, and the S3 server comes from conda-forge.
set_tests_properties(lab.offsite_faults lab.offsite_servers PROPERTIES LABELS "lab;long")
set_tests_properties(lab.offsite_faults PROPERTIES TIMEOUT 1200)
covey_schedule(SLOTS 2 TESTS lab.offsite_faults=200 lab.offsite_servers=200)
set_tests_properties(lab.offsite_recover PROPERTIES TIMEOUT 1200)
set_tests_properties(lab.offsite_older PROPERTIES LABELS "lab;long" TIMEOUT 1800)
covey_schedule(SLOTS 2 TESTS lab.offsite_recover=200 lab.offsite_older=150 lab.offsite_partly=200
  lab.offsite_end=60)
covey_schedule(SLOTS 1 TESTS lab.agent_build=70 lab.data_manual=70 lab.drift=50 lab.faults=60
  lab.full=40 lab.hostile=40 lab.lock=50 lab.monitoring=110 lab.verdict=150 lab.serving=45)
set_tests_properties(lab.notice lab.pair_failover lab.pair_witness PROPERTIES RUN_SERIAL TRUE)
set_tests_properties(lab.notice lab.pair_witness PROPERTIES LABELS "lab;journey")
# They need PHP, MariaDB and more: the package group "recipes".
set_tests_properties(lab.recipes lab.languages PROPERTIES LABELS "lab;long" TIMEOUT 1200)
# Its server has to be built with Go first.
set_tests_properties(lab.victorialogs PROPERTIES LABELS "lab;long")
# lego 5 is built with Go, and oauth2-proxy comes from conda-forge.
set_tests_properties(lab.lego5 lab.oauth2_proxy PROPERTIES LABELS "lab;long")
# It builds the previous release first, and runs the whole example.
set_tests_properties(lab.previous_release lab.app_upgrade PROPERTIES LABELS "lab;long" TIMEOUT 1800)
covey_schedule(SLOTS 3 TESTS lab.previous_release=300)
set_tests_properties(lab.revisions_upgrade lab.older_cluster lab.going_back lab.findings
                     lab.links_older lab.restore_points_older lab.log_archive_update
                     PROPERTIES LABELS "lab;long" TIMEOUT 1800)
covey_schedule(SLOTS 1 TESTS lab.revisions=60 lab.revisions_upgrade=70 lab.older_cluster=150)
covey_schedule(SLOTS 1 TESTS lab.findings=90)
covey_schedule(SLOTS 1 TESTS lab.release_records=100)
covey_schedule(SLOTS 2 TESTS lab.restore_points=300 lab.restore_points_offsite=90)
covey_schedule(SLOTS 2 TESTS lab.restore_points_faults=150)
set_tests_properties(lab.restore_points lab.restore_points_faults PROPERTIES TIMEOUT 1800)
foreach(module IN ITEMS databases operations offsite points nodes)
  add_test(NAME lab.whole_${module} COMMAND ${SYSTEM_PYTHON} -B
           ${CMAKE_CURRENT_SOURCE_DIR}/test_whole_commands.py $<TARGET_FILE_DIR:agentd> ${module})
  set_tests_properties(lab.whole_${module} PROPERTIES LABELS lab TIMEOUT 3600)
  covey_schedule(SLOTS 2 TESTS lab.whole_${module}=900)
endforeach()
covey_schedule(SLOTS 2 TESTS lab.whole_commands=900)
set_tests_properties(lab.whole_commands PROPERTIES TIMEOUT 3600)

# covey_short_form(SUBJECT CASE...): these cases of a journey are also the test lab.SUBJECT.short, so
# that the default run tries the wiring of that subject.
function(covey_short_form subject)
  add_test(NAME lab.${subject}.short COMMAND ${SYSTEM_PYTHON} -B
           ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py $<TARGET_FILE_DIR:agentd> ${ARGN})
  set_tests_properties(lab.${subject}.short PROPERTIES LABELS lab TIMEOUT ${COVEY_TEST_TIMEOUT})
  covey_schedule(SLOTS 1 TESTS lab.${subject}.short=30)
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
  db_restore.disconnected db_undo.unanswered)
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
# An agentd that says it is version 0.1.0, for tests of mixed versions.
add_executable(agentd_previous "$<FILTER:$<TARGET_OBJECTS:agentd>,EXCLUDE,/(main|activate)\\.c\\.o$>"
  ${CMAKE_SOURCE_DIR}/agent/main.c ${CMAKE_SOURCE_DIR}/agent/daemon/activate.c)
target_compile_options(agentd_previous PRIVATE -UCOVEY_VERSION -DCOVEY_VERSION="0.1.0")
target_link_libraries(agentd_previous PRIVATE ${links})
add_executable(failing_agentd failing_agentd.c ${CMAKE_SOURCE_DIR}/agent/daemon/os_trial.c)
target_link_libraries(failing_agentd PRIVATE covey_sys PkgConfig::SQLITE3)
# Loaded into agentd by test_points.py.
add_library(fault_points MODULE fault_points.c)
target_link_libraries(fault_points PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(fault_points PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
