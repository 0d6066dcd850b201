# Python 3.14.7. Newer versions: https://github.com/astral-sh/python-build-standalone/releases
- name: python
  armhf:
    url: https://github.com/astral-sh/python-build-standalone/releases/download/20260814/cpython-3.14.7%2B20260814-armv7-unknown-linux-gnueabihf-install_only_stripped.tar.gz
    sha256: "6c9d2888bbee0f3d32aceb9701acd754425cfb5cececc6032280e4018e433faf"
  arm64:
    url: https://github.com/astral-sh/python-build-standalone/releases/download/20260814/cpython-3.14.7%2B20260814-aarch64-unknown-linux-gnu-install_only_stripped.tar.gz
    sha256: "86dfb106b303fa6a1991f7da42ced3e11576f777be299b3162e06617b6d22542"
  amd64:
    url: https://github.com/astral-sh/python-build-standalone/releases/download/20260814/cpython-3.14.7%2B20260814-x86_64-unknown-linux-gnu-install_only_stripped.tar.gz
    sha256: "cefba034445d2875408d1fd4d5700ae6731563aeb54dcb39fd8164ab5c457533"
