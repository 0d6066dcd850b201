# Node.js 22.23.4. Newer versions: https://nodejs.org/dist/
- name: node
  armhf:
    url: https://nodejs.org/dist/v22.23.4/node-v22.23.4-linux-armv7l.tar.xz
    sha256: "c9057c6a3b8fbb9651ed115c1e96d4a7281b7b9c9ca89fa05865c98ed7ffd437"
  arm64:
    url: https://nodejs.org/dist/v22.23.4/node-v22.23.4-linux-arm64.tar.xz
    sha256: "6287aa46b6c375d816e63ae66d024fbbfd70404825aabdfdf898a970871d2f4b"
  amd64:
    url: https://nodejs.org/dist/v22.23.4/node-v22.23.4-linux-x64.tar.xz
    sha256: "1805bcd35e6815559bd2eb97db438d3fdb0eb3a5e6a977b7c1badca76337e9ce"
