# Real shims with real workloads; as root.
add_library(shim_rig STATIC rig.c)
target_compile_definitions(shim_rig PUBLIC AGENT_SHIM="$<TARGET_FILE:agent-shim>"
                           AGENT_SECCOMP="$<TARGET_FILE:agent-seccomp>")
target_link_libraries(shim_rig PUBLIC covey_process PkgConfig::CMOCKA)
foreach(name IN ITEMS life kill log sandbox hook)
  add_executable(test_shim_${name} test_shim_${name}.c)
  target_link_libraries(test_shim_${name} PRIVATE shim_rig)
  add_dependencies(test_shim_${name} agent-shim agent-seccomp)
  add_test(NAME shim.${name} COMMAND test_shim_${name})
  set_tests_properties(shim.${name} PROPERTIES LABELS shim TIMEOUT 300)
endforeach()

add_executable(test_overlay test_overlay.c)
target_link_libraries(test_overlay PRIVATE covey_overlay PkgConfig::CMOCKA)
add_test(NAME shim.overlay COMMAND test_overlay)
set_tests_properties(shim.overlay PROPERTIES LABELS shim TIMEOUT 300)
