add_executable(fingerprint fingerprint.c ../fuzz/fuzz_value_codec.c)
target_link_libraries(fingerprint PRIVATE covey_agentctl covey_record)

if(CMAKE_CROSSCOMPILING)
  add_test(NAME unit.portable
    COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_portable.py
            ${CMAKE_SOURCE_DIR}/build/release/bin/fingerprint
            ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:fingerprint>)
  set_tests_properties(unit.portable PROPERTIES LABELS unit TIMEOUT ${COVEY_TEST_TIMEOUT}
                       SKIP_RETURN_CODE 77)
endif()
