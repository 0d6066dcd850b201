name: C with CMake
detect: [{files: [CMakeLists.txt]}]
build:
  - - buildPackages: cmake, make, gcc, g++, pkg-config, ccache
      value: |
        cmake -S . -B build -DCMAKE_BUILD_TYPE=Release
        cmake --build build -j "$(nproc)"
programs: find . -name CMakeFiles -prune -o -type f -executable -newer "$TMPDIR/start" ! -name '*.so*' -print
path: [build]
