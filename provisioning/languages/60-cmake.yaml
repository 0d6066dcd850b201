name: C with CMake
detect: [{files: [CMakeLists.txt]}]
unless: [declared-site]
build:
  - - buildPackages: cmake, make, gcc, g++, pkg-config, ccache
  - - {setting: build, value: '( \1 )'}
    - value: |
        cmake -S . -B build -DCMAKE_BUILD_TYPE=Release
        cmake --build build -j "${BUILD_JOBS:-1}"
programs: find . -name CMakeFiles -prune -o -type f -executable -newer "$TMPDIR/start" ! -name '*.so*' -print
path: [build]
wrapper: [stdbuf, -oL] # each line reaches the log at once
