file(GLOB page_assets CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/assets/*)
set(page_assets_c ${CMAKE_CURRENT_BINARY_DIR}/page_assets.c)
covey_embed_files(${page_assets_c} FORMAT page_assets HEADER agent/daemon/web/page_parts.h FILES ${page_assets})
covey_layer(web FOLDERS . SOURCES ${page_assets_c}
  LINKS covey_listing covey_http covey_core PkgConfig::JANSSON PkgConfig::UV PkgConfig::ZLIB m)
