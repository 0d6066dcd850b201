name: Rust
detect: [{files: [Cargo.toml]}]
unless: [declared-site, {when: front-end}]
toolchain: rust
debian12: "1.63.0"
debian13: "1.85.0"
version:
  - {setting: version, value: '\1'}
  - {files: [rust-toolchain.toml, rust-toolchain], pattern: '^(channel *= *")?([0-9]+\.[0-9]+)', value: '\2'}
  - {files: [rust-toolchain.toml, rust-toolchain], pattern: '^(channel *= *")?(stable|beta|nightly)', value: ">=1.95"}
  - {files: [Cargo.toml], pattern: '^rust-version *= *"([0-9.]+)', value: '>=\1'}
  - {files: [Cargo.toml], pattern: '^edition *= *"2024"', value: ">=1.85"}
  # Most crates of today need more than Debian 12's, which also clones their whole index.
  - {files: [Cargo.toml], pattern: '^\[dependencies', value: ">=1.85", note: the dependencies}
  - {files: [Cargo.lock], pattern: '^version = 4$', value: ">=1.78"}
build:
  - - when: pinned
      buildPackages: gcc, libc6-dev
      value: |
        PATH=${download:cargo}/cargo/bin:${download:rustc}/rustc/bin:$PATH
        export RUSTFLAGS="--sysroot=$(echo ${download:rust-std}/rust-std-*)"
    - {buildPackages: cargo}
  - - {files: [Cargo.lock], pattern: '^name = "openssl-sys"', buildPackages: "pkg-config, libssl-dev"}
  - - {files: [Cargo.lock], pattern: '^name = "libsqlite3-sys"', buildPackages: "pkg-config, libsqlite3-dev"}
  - - {files: [Cargo.lock], pattern: '^name = "pq-sys"', buildPackages: libpq-dev}
  - - {setting: build, value: '( \1 )'}
    - value: |
        rm -f "$HOME"/target/release/* 2>/dev/null || true
        cargo build --release --jobs "${BUILD_JOBS:-1}" --target-dir "$HOME/target"
        mkdir -p target/release
        find "$HOME/target/release" -maxdepth 1 -type f -executable -exec cp -t target/release {} +
web: [{files: [Cargo.toml], pattern: '^default-run *= *"([A-Za-z0-9_-]+)', value: target/release/\1}]
rules:
  - files: [rust-toolchain.toml, rust-toolchain]
    pattern: '^(channel *= *")?(beta|nightly)'
    note: 'warning: \p asks for \2, but Covey has only stable Rust'
inheritEnv: CARGO_*, SQLX_OFFLINE
programs: find target/release -type f ! -name '*.so'
path: [target/release]
