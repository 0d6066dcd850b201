# The order pipeline on a real RabbitMQ, which one test starts for all others and another one ends.
find_program(SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)
set(pipeline_folder ${CMAKE_CURRENT_BINARY_DIR}/broker)

add_test(NAME pipeline.broker.start
         COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/broker.py start ${pipeline_folder})
add_test(NAME pipeline.broker.stop
         COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/broker.py stop ${pipeline_folder})
set_tests_properties(pipeline.broker.start PROPERTIES FIXTURES_SETUP pipeline_broker)
set_tests_properties(pipeline.broker.stop PROPERTIES FIXTURES_CLEANUP pipeline_broker)

# They share the queues, so one runs after the other.
foreach(test IN ITEMS topology flow bad_input broker_faults dead_letters mail ledger)
  add_test(NAME pipeline.${test}
           COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${test}.py
                   $<TARGET_FILE_DIR:payment-service> ${pipeline_folder})
  set_tests_properties(pipeline.${test} PROPERTIES FIXTURES_REQUIRED pipeline_broker
                       RESOURCE_LOCK pipeline_broker)
endforeach()
# Its broker is killed, so it has one of its own.
add_test(NAME pipeline.chaos
         COMMAND ${SYSTEM_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/chaos.py
                 --bin $<TARGET_FILE_DIR:payment-service> --short)
set_tests_properties(
  pipeline.broker.start pipeline.broker.stop pipeline.topology pipeline.flow pipeline.bad_input
  pipeline.broker_faults pipeline.dead_letters pipeline.mail pipeline.ledger pipeline.chaos
  PROPERTIES LABELS pipeline TIMEOUT ${COVEY_TEST_TIMEOUT})
set_property(TEST pipeline.chaos APPEND PROPERTY LABELS seeded)

covey_schedule()
