# Go 1.27.0. Newer versions: https://go.dev/dl/
- name: go
  armhf:
    url: https://dl.google.com/go/go1.27.0.linux-armv6l.tar.gz
    sha256: "e337ecd9c321377c0d8832690c2cb10463447c0bd0e65e2e3413dfff63a3435b"
  arm64:
    url: https://dl.google.com/go/go1.27.0.linux-arm64.tar.gz
    sha256: "51798d2c42d0e1c6ed7fd9f48728b4193abac9e8aad6dbac2fe96a81f5909bda"
  amd64:
    url: https://dl.google.com/go/go1.27.0.linux-amd64.tar.gz
    sha256: "675c26c449cbb18fc24b74650de1eabbae6e16f64326fd85a283fb3b58280685"
