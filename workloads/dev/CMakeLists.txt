# The package covey-workloads-dev: what is needed to build a workload outside this repository. It
# is staged in bin/workloads-dev, where the demo and the tests use it without installing it.

# One static library, so that a program that was built on a Pi survives an upgrade of Covey.
set(layers base sys http workload workload_pg amqp mail orders orders_app ledger)
list(TRANSFORM layers REPLACE ".+" "$<TARGET_OBJECTS:covey_\\0>")
add_library(covey-workloads STATIC ${layers})
set_target_properties(covey-workloads PROPERTIES LINKER_LANGUAGE C)

set(stage ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/workloads-dev)
file(GLOB_RECURSE inputs CONFIGURE_DEPENDS ${COVEY_ROOT}/workloads/*)
add_custom_command(OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/staged
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/stage.sh ${stage} $<TARGET_FILE:covey-workloads>
          lib/${CMAKE_LIBRARY_ARCHITECTURE} ${PROJECT_VERSION} ${COVEY_SANITIZE}
  COMMAND ${CMAKE_COMMAND} -E touch ${CMAKE_CURRENT_BINARY_DIR}/staged
  DEPENDS covey-workloads ${inputs} ${COVEY_ROOT}/cmake/embed.cmake VERBATIM)
add_custom_target(workloads-dev ALL DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/staged)

install(DIRECTORY ${stage}/ DESTINATION . COMPONENT dev EXCLUDE_FROM_ALL)
