# The folders below add their DAEMON files to agentd, and daemon/ adds the rest.
add_executable(agentd main.c no_tls.c)
# Only GnuTLS refers to this symbol of no_tls.c, so some linkers would not export it.
target_link_options(agentd PRIVATE LINKER:--export-dynamic-symbol=_gnutls_global_init_skip)

file(GLOB_RECURSE lists CONFIGURE_DEPENDS */CMakeLists.txt)
list(REMOVE_ITEM lists ${CMAKE_CURRENT_LIST_FILE})
foreach(list IN LISTS lists)
  cmake_path(GET list PARENT_PATH folder)
  add_subdirectory(${folder})
endforeach()
