set(provisioning ${CMAKE_SOURCE_DIR}/provisioning)
file(GLOB language CONFIGURE_DEPENDS ${provisioning}/languages/[0-9]*.yaml)
set(language_common ${provisioning}/languages/common.yaml)
set(language_failure ${provisioning}/languages/failures.yaml)
file(GLOB toolchain CONFIGURE_DEPENDS ${provisioning}/toolchains/*.yaml)
set(first ${provisioning}/first-commit/cluster.yaml ${provisioning}/first-commit/README.md
          ${provisioning}/first-commit/front.yaml ${provisioning}/first-commit/welcome.yaml)
foreach(table IN ITEMS language language_common language_failure toolchain first)
  list(APPEND embedded ${CMAKE_CURRENT_BINARY_DIR}/${table}_files.c)
  covey_embed_files(${CMAKE_CURRENT_BINARY_DIR}/${table}_files.c FORMAT table SYMBOL ${table}_file
                    HEADER tools/agentctl/generate/embedded.h FILES ${${table}})
endforeach()
file(GLOB_RECURSE catalog CONFIGURE_DEPENDS ${provisioning}/catalog/*)
list(FILTER catalog EXCLUDE REGEX "/__pycache__/|/\\.[^/]*$|~$|/catalog/README\\.md$")
list(APPEND embedded ${CMAKE_CURRENT_BINARY_DIR}/catalog_files.c)
covey_embed_files(${CMAKE_CURRENT_BINARY_DIR}/catalog_files.c FORMAT table SYMBOL catalog_file BASE ${provisioning}
                  HEADER tools/agentctl/generate/embedded.h FILES ${catalog})
file(GLOB_RECURSE sources CONFIGURE_DEPENDS agentctl/*.c)
list(FILTER sources EXCLUDE REGEX "/main\\.c$")
covey_layer(agentctl SOURCES ${sources} ${embedded}
  LINKS covey_commit covey_listing covey_restore covey_offsite covey_mdns covey_git covey_process covey_net covey_join covey_keys
        covey_persist covey_copy covey_dockerfile covey_k3s_install covey_logs PkgConfig::JANSSON PkgConfig::YAML PkgConfig::SQLITE3)
add_executable(agentctl agentctl/main.c)
target_link_libraries(agentctl PRIVATE covey_agentctl)
# Beside it, as the package has them beside agentd.
foreach(script IN ITEMS reach report upgrade software ssh-key from-source)
  configure_file(${CMAKE_SOURCE_DIR}/provisioning/others/${script}.sh
                 ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/agent-${script} COPYONLY)
endforeach()
if(BUILD_TESTING) # it writes the manual's reference, and is not installed
  add_executable(covey-schema schema/main.c)
  target_link_libraries(covey-schema PRIVATE covey_config covey_desired PkgConfig::JANSSON)
endif()
