# Go 1.26.10. Newer versions: https://go.dev/dl/
- name: go
  armhf:
    url: https://dl.google.com/go/go1.26.10.linux-armv6l.tar.gz
    sha256: "7d89fd32259eb0ff647381e8c3465dc32ccfc7f71cb7b9bcd95604c3481f5109"
  arm64:
    url: https://dl.google.com/go/go1.26.10.linux-arm64.tar.gz
    sha256: "3f4227ce7b206a513e794f1393adb473a07b46e94d18bd15d1c684bbb7319797"
  amd64:
    url: https://dl.google.com/go/go1.26.10.linux-amd64.tar.gz
    sha256: "ccfe7ae822d2c2f41f4fe7c956199967a4dac22d0ee0d2b2bfdb440aab3b20c5"
