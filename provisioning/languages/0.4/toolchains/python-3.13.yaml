# Python 3.13.15. Newer versions: https://github.com/astral-sh/python-build-standalone/releases
- name: python
  armhf:
    url: https://github.com/astral-sh/python-build-standalone/releases/download/20260814/cpython-3.13.15%2B20260814-armv7-unknown-linux-gnueabihf-install_only_stripped.tar.gz
    sha256: "a7878dae5568744a3834e3aa9b099745811b84d6343a3b5bb79535173dc0a066"
  arm64:
    url: https://github.com/astral-sh/python-build-standalone/releases/download/20260814/cpython-3.13.15%2B20260814-aarch64-unknown-linux-gnu-install_only_stripped.tar.gz
    sha256: "985efd78c1c6521b379f7c64c2a25e6a1130f07441d1af8be441aa05260886aa"
  amd64:
    url: https://github.com/astral-sh/python-build-standalone/releases/download/20260814/cpython-3.13.15%2B20260814-x86_64-unknown-linux-gnu-install_only_stripped.tar.gz
    sha256: "aaca2af2ab4d7b68a712660d1334c0cfd5ec13c0312ccd30c29122d8d0342320"
