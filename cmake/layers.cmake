# Compiler flags, and the functions that find a library and declare a layer.

cmake_path(GET CMAKE_CURRENT_LIST_DIR PARENT_PATH COVEY_ROOT)
set(CMAKE_C_STANDARD 11)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

add_compile_options(
  -Wall -Wextra $<$<BOOL:${COVEY_WERROR}>:-Werror> -Wconversion -Wshadow -Wstrict-prototypes
  -Wmissing-prototypes -Wvla -Wformat=2 -fno-common -fstack-protector-strong)
# time_t keeps the distribution's size, which its libraries expect: 32 bits on a 32-bit Debian 12.
add_compile_definitions(_GNU_SOURCE _FILE_OFFSET_BITS=64 COVEY_VERSION="${PROJECT_VERSION}")
if(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
  # Assertions stay in: they guard invariants of a daemon that holds addresses.
  string(REPLACE "-DNDEBUG" "" CMAKE_C_FLAGS_RELWITHDEBINFO "${CMAKE_C_FLAGS_RELWITHDEBINFO}")
  add_compile_definitions(_FORTIFY_SOURCE=2)
endif()
if(COVEY_SANITIZE)
  add_compile_options(-fsanitize=${COVEY_SANITIZE} -fno-omit-frame-pointer
                      -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${COVEY_SANITIZE})
endif()
if(COVEY_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

# covey_require(NAME...): finds libraries by pkg-config. libuv becomes the target PkgConfig::UV.
function(covey_require)
  foreach(dependency IN LISTS ARGN)
    string(REGEX REPLACE "^lib|-.*" "" name ${dependency})
    string(TOUPPER ${name} upper)
    pkg_check_modules(${upper} REQUIRED IMPORTED_TARGET GLOBAL ${dependency})
  endforeach()
endfunction()

# A program loads only the shared libraries that it calls.
add_link_options(LINKER:--as-needed)

include(${CMAKE_CURRENT_LIST_DIR}/embed.cmake)

# covey_layer(NAME [FOLDERS folder...] [SOURCES file...] [DAEMON pattern...] LINKS target...)
# The static library covey_NAME. It holds every .c file of FOLDERS, and SOURCES; with neither, every
# .c file of the current folder. A program's main (main.c, agent-*.c) is left out. So are the files
# that match DAEMON: they connect a feature to the daemon, and are compiled into agentd.
# tests/check_layers.sh has the order in which folders may use each other.
function(covey_layer name)
  cmake_parse_arguments(LAYER "" "" "FOLDERS;SOURCES;DAEMON;LINKS" ${ARGN})
  set(of_daemon "")
  if(LAYER_DAEMON)
    file(GLOB of_daemon CONFIGURE_DEPENDS ${LAYER_DAEMON})
    target_sources(agentd PRIVATE ${of_daemon})
  endif()
  if(NOT LAYER_FOLDERS AND NOT LAYER_SOURCES)
    set(LAYER_FOLDERS .)
  endif()
  foreach(folder IN LISTS LAYER_FOLDERS)
    cmake_path(ABSOLUTE_PATH folder NORMALIZE)
    file(GLOB files CONFIGURE_DEPENDS ${folder}/*.c)
    foreach(file IN LISTS files)
      cmake_path(NORMAL_PATH file)
      if(NOT file IN_LIST of_daemon AND NOT file MATCHES "/(main|agent-[^/]*)\\.c$")
        list(APPEND LAYER_SOURCES ${file})
      endif()
    endforeach()
  endforeach()
  add_library(covey_${name} STATIC ${LAYER_SOURCES})
  target_include_directories(covey_${name} PUBLIC ${COVEY_ROOT})
  target_link_libraries(covey_${name} PUBLIC ${LAYER_LINKS})
endfunction()
