# Python 3.12.14. Newer versions: https://github.com/astral-sh/python-build-standalone/releases
- name: python
  armhf:
    url: https://github.com/astral-sh/python-build-standalone/releases/download/20260814/cpython-3.12.14%2B20260814-armv7-unknown-linux-gnueabihf-install_only_stripped.tar.gz
    sha256: "d06354ba044efacf6f0a6de3293ca6e5b0ca00c92526919b1aeb6ad0dbb64c43"
  arm64:
    url: https://github.com/astral-sh/python-build-standalone/releases/download/20260814/cpython-3.12.14%2B20260814-aarch64-unknown-linux-gnu-install_only_stripped.tar.gz
    sha256: "2d8e17dfd732102cfeb18e0e1fa6769b24caa034e159981129590fe409c7157a"
  amd64:
    url: https://github.com/astral-sh/python-build-standalone/releases/download/20260814/cpython-3.12.14%2B20260814-x86_64-unknown-linux-gnu-install_only_stripped.tar.gz
    sha256: "5acfa3e9ba26b51ae161c83aff278da915b590d22373a424b2ba55b8afe91fcc"
