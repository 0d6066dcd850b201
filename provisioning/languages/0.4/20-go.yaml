name: Go
detect: [{files: [go.mod]}]
toolchain: go
debian12: "1.19"
debian13: "1.24"
version: [{files: [go.mod], pattern: '^go +([0-9.]+)', value: '\1'}]
build:
  - - {when: pinned, value: 'PATH=${download:go}/bin:$PATH'}
    - {buildPackages: golang-go}
  - - {files: [go.mod], pattern: 'mattn/go-sqlite3', buildPackages: "gcc, libc6-dev"}
    - {value: export CGO_ENABLED=0}
  - - {value: 'GOBIN=$PWD/bin go install -trimpath ./...'}
programs: find bin -type f -newer "$TMPDIR/start"
path: [bin]
