# Rust 1.95.0. Newer versions: https://static.rust-lang.org/dist/channel-rust-stable.toml
# The archive with all of Rust also holds its documentation, so these are its three needed parts.
- name: cargo
  armhf:
    url: https://static.rust-lang.org/dist/2026-04-16/cargo-1.95.0-armv7-unknown-linux-gnueabihf.tar.gz
    sha256: "4db9c16b2513628dcb767b65ac0e6ee739f2c280aa39b63b6e7b5d42c338b2e3"
  arm64:
    url: https://static.rust-lang.org/dist/2026-04-16/cargo-1.95.0-aarch64-unknown-linux-gnu.tar.gz
    sha256: "f37440984c4c06d38487138adae2c5c80ec4ddfbdfe57ae387357995bfa502e9"
  amd64:
    url: https://static.rust-lang.org/dist/2026-04-16/cargo-1.95.0-x86_64-unknown-linux-gnu.tar.gz
    sha256: "47ebc468721a6ff3fb27dff33e632a4cb6246d0ea061814bcd4fe601d18c69a8"
- name: rustc
  armhf:
    url: https://static.rust-lang.org/dist/2026-04-16/rustc-1.95.0-armv7-unknown-linux-gnueabihf.tar.gz
    sha256: "73c361855d1652bf731fb9deffa81e17ef68b0fa960f5909e24749ce809a5e50"
  arm64:
    url: https://static.rust-lang.org/dist/2026-04-16/rustc-1.95.0-aarch64-unknown-linux-gnu.tar.gz
    sha256: "f488f7eced24d2fed2e4745f3dbccf1ffe24bfe02720e5415406195ceaf45f7a"
  amd64:
    url: https://static.rust-lang.org/dist/2026-04-16/rustc-1.95.0-x86_64-unknown-linux-gnu.tar.gz
    sha256: "fef749c4abb4b4bde5ebf773bec550003ce5b4410579cecd69a365e5c0c5106a"
- name: rust-std
  armhf:
    url: https://static.rust-lang.org/dist/2026-04-16/rust-std-1.95.0-armv7-unknown-linux-gnueabihf.tar.gz
    sha256: "3f03927f49a6cd086830bedcd8c0f4d755e6225dad27fe24475318a7d8db3421"
  arm64:
    url: https://static.rust-lang.org/dist/2026-04-16/rust-std-1.95.0-aarch64-unknown-linux-gnu.tar.gz
    sha256: "a68e71b09f4e09f7071c650ec38ee1845ddfe66c46917c0ccf0b1636994b01c6"
  amd64:
    url: https://static.rust-lang.org/dist/2026-04-16/rust-std-1.95.0-x86_64-unknown-linux-gnu.tar.gz
    sha256: "edbd20f8fc0a617f85ffb79fa6c22aa6def0e570de3f94be1a6e5ab1f77f763c"
