# The models of docs/design/leases.md and pair.md. They hold none of Covey's code, so only --release checks them.
foreach(model voters gateway lengths regain growth shrink sets pair)
  add_test(NAME model.${model} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check.sh ${model})
  set_tests_properties(model.${model} PROPERTIES LABELS "sim;long" TIMEOUT 600)
  covey_before_release(model.${model})
endforeach()
