name: Rust
detect: [{files: [Cargo.toml]}]
toolchain: rust
debian12: "1.63"
debian13: "1.85"
version:
  - {files: [rust-toolchain.toml, rust-toolchain], pattern: '^(channel *= *")?([0-9]+\.[0-9]+)', value: '\2'}
  - {files: [rust-toolchain.toml, rust-toolchain], pattern: '^(channel *= *")?stable', value: "1.95"}
  - {files: [Cargo.toml], pattern: '^rust-version *= *"([0-9.]+)', value: '\1'}
  - {files: [Cargo.toml], pattern: '^edition *= *"2024"', value: "1.85"}
  # Most crates of today need more than Debian 12's, which also clones their whole index.
  - {files: [Cargo.toml], pattern: '^\[dependencies', value: "1.85"}
  - {files: [Cargo.lock], pattern: '^version = 4$', value: "1.78"}
build:
  - - when: pinned
      buildPackages: gcc, libc6-dev
      value: |
        PATH=${download:cargo}/cargo/bin:${download:rustc}/rustc/bin:$PATH
        export RUSTFLAGS="--sysroot=$(echo ${download:rust-std}/rust-std-*)"
    - {buildPackages: cargo}
  - - {files: [Cargo.lock], pattern: '^name = "openssl-sys"', buildPackages: "pkg-config, libssl-dev"}
  - - value: |
        rm -f "$HOME"/target/release/* 2>/dev/null || true
        cargo build --release --target-dir "$HOME/target"
        mkdir -p target/release
        find "$HOME/target/release" -maxdepth 1 -type f -executable -exec cp -t target/release {} +
programs: find target/release -type f ! -name '*.so'
path: [target/release]
