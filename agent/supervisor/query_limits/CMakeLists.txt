# PostgreSQL's server preloads this library, and has no runtime for a sanitizer.
add_library(query-limits.so MODULE os_memory.c os_temporary.c os_server.c)
target_include_directories(query-limits.so PRIVATE ${COVEY_ROOT})
target_compile_options(query-limits.so PRIVATE -fno-sanitize=all)
target_link_options(query-limits.so PRIVATE -fno-sanitize=all)
set_target_properties(query-limits.so PROPERTIES PREFIX "" SUFFIX "" C_VISIBILITY_PRESET hidden
                      LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
