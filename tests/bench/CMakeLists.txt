# What benchmarks bring besides scripts.
add_executable(gossip-crowd gossip_crowd.c)
target_link_libraries(gossip-crowd PRIVATE covey_persist covey_keys)
add_executable(json-readers json_readers.c)
target_link_libraries(json-readers PRIVATE covey_orders)
add_executable(lag-server lag_server.c)
# The peer of tests/bench/pipeline: librabbitmq without our work.
add_executable(pipeline-bare pipeline_bare.c)
target_link_libraries(pipeline-bare PRIVATE PkgConfig::RABBITMQ)

add_test(NAME unit.figures
  COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_figures.py)
set_tests_properties(unit.figures PROPERTIES LABELS "unit;script" TIMEOUT ${COVEY_TEST_TIMEOUT})

# Each benchmark in its smallest form, which only shows that it still runs.
foreach(name IN ITEMS agent data deploy edge gitops gossip house images kills kube lag logs monitoring owner pair pipeline supervise vip workloads)
  set(command ${CMAKE_CURRENT_SOURCE_DIR}/${name} --smoke --build ${CMAKE_BINARY_DIR})
  if(name STREQUAL kube)
    list(PREPEND command ${CMAKE_SOURCE_DIR}/tests/k3s/programs.sh)
  endif()
  add_test(NAME bench.${name} COMMAND ${command})
  set_tests_properties(bench.${name} PROPERTIES LABELS bench TIMEOUT ${COVEY_TEST_TIMEOUT}
                       SKIP_RETURN_CODE 77)
endforeach()
add_test(NAME bench.data_archive
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/data --archive --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.data_upgrade
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/data --upgrade --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.data_points
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/data --points --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.data_current
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/data --current --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.data_behind
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/data --behind --smoke --build ${CMAKE_BINARY_DIR})
set_tests_properties(bench.data_behind PROPERTIES LABELS bench TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME bench.data_disk
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/data --disk --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.data_delay
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/data --delay --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.deploy_dockerfile
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/deploy --dockerfile --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.edge_page
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/edge --page --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.images_layers
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/images --layers --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.images_files
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/images --files --smoke --build ${CMAKE_BINARY_DIR})
add_test(NAME bench.pair_return
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pair --return --smoke --build ${CMAKE_BINARY_DIR})
set_tests_properties(bench.data_current bench.data_disk bench.data_delay bench.data_points bench.data_archive bench.pair_return
                     bench.data_upgrade bench.deploy_dockerfile bench.edge_page bench.images_files bench.images_layers
                     PROPERTIES LABELS bench TIMEOUT ${COVEY_TEST_TIMEOUT})
add_test(NAME bench.json_readers COMMAND json-readers)
set_tests_properties(bench.json_readers PROPERTIES LABELS bench TIMEOUT 120)
# Their namespaces have the same names.
set_tests_properties(bench.data bench.data_current bench.data_disk bench.data_delay bench.data_points
                     PROPERTIES RESOURCE_LOCK bench_data)
# Their load generators take all the processor time that there is.
set_tests_properties(bench.edge bench.images bench.workloads PROPERTIES RUN_SERIAL TRUE)
# Its standby must take over.
set_tests_properties(bench.pair_return PROPERTIES RUN_SERIAL TRUE)
get_directory_property(benchmarks TESTS)
list(FILTER benchmarks INCLUDE REGEX "^bench[.]")
covey_before_release(${benchmarks})

covey_schedule()
