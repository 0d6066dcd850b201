name: Go
detect: [{files: [go.mod]}]
unless: [declared-site, {when: front-end}]
toolchain: go
debian12: "1.19.8"
debian13: "1.24.4"
version:
  - {setting: version, value: '\1'}
  - {files: [go.mod], pattern: '^go +([0-9.]+)', value: '>=\1'}
  - {files: [go.mod], pattern: '^toolchain +go([0-9.]+)', value: '>=\1'}
build:
  - - {when: pinned, value: 'PATH=${download:go}/bin:$PATH'}
    - {buildPackages: golang-go}
  - - {files: [go.mod], pattern: 'mattn/go-sqlite3', buildPackages: "gcc, libc6-dev"}
    - {files: ["*.go"], pattern: '^import "C"', buildPackages: "gcc, libc6-dev"}
    - {value: export CGO_ENABLED=0}
  - - {value: 'export GOBIN=$PWD/bin GOMAXPROCS=${BUILD_JOBS:-1}'}
  # Stack traces need no DWARF data, and older versions of go.rice crash when they find it in their program.
  - - {value: 'export GOFLAGS="-ldflags=-w $GOFLAGS"'}
  # -trimpath lets the next build use the cache, but these find their files by the path of their source.
  - - {files: [go.mod, "*.go"], pattern: 'go\.rice|gobuffalo/packr|runtime\.Caller\(0\)'}
    - {value: 'export GOFLAGS="-trimpath $GOFLAGS"'}
  - - {setting: build, value: '( \1 )', buildPackages: make}
    - {files: [go.mod], pattern: '^// *\+heroku install +([A-Za-z0-9_./ -]+)', value: 'go install \1'}
    # Other programs beside this one are its tools.
    - files: ["*.go", "cmd/server/*.go", "cmd/web/*.go"]
      pattern: '^func main\('
      unless: [names-programs, {files: ["*.go"], pattern: '^//go:build (ignore|tools|mage)'}]
      value: go install ./\d
    - {value: go install ./...}
names-programs: [{when: processes, unless: [{files: [Procfile], pattern: '\./\.web'}]}]
# Among several programs, the one with the module's name is the app.
programs: >-
  ls -d "./bin/$(go list -m | sed -E 's,/v[0-9]+$,,; s,.*/,,')" 2>/dev/null ||
  find . -name node_modules -prune -o -type f -executable -newer "$TMPDIR/start" -print
path: [bin]
inheritEnv: GOFLAGS, GOPROXY, GOPRIVATE, GOSUMDB, GONOSUMDB, GOEXPERIMENT
