include(${COVEY_ROOT}/cmake/top_level_domains.cmake)
covey_list_top_level_domains(${CMAKE_CURRENT_BINARY_DIR}/top_level_domains.txt)
covey_embed_files(${CMAKE_CURRENT_BINARY_DIR}/top_level_domains.c FORMAT bytes
  SYMBOL home_top_level_domains HEADER agent/desired/policy/home.h
  FILES ${CMAKE_CURRENT_BINARY_DIR}/top_level_domains.txt)
covey_layer(desired FOLDERS . hardware image parse policy settings yaml
  SOURCES ${CMAKE_CURRENT_BINARY_DIR}/top_level_domains.c LINKS covey_base PkgConfig::YAML)
