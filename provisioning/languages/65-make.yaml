name: C with make
detect:
  - files: [Makefile, makefile, GNUmakefile]
    pattern: '\.(c|cc|cpp|o)([^A-Za-z]|$)|(CC|CXX|CFLAGS)[ )}:?+=]'
unless: [declared-site]
build:
  - - {buildPackages: "make, gcc, g++, pkg-config, ccache"}
  - - {setting: build, value: '( \1 )'}
    - {value: make}
programs: find . -type f -executable -newer "$TMPDIR/start" ! -name '*.so*'
path: [., bin]
wrapper: [stdbuf, -oL] # each line reaches the log at once
