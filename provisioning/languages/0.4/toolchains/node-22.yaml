# Node.js 22.23.2. Newer versions: https://nodejs.org/dist/
- name: node
  armhf:
    url: https://nodejs.org/dist/v22.23.2/node-v22.23.2-linux-armv7l.tar.gz
    sha256: "2a2f59eb8fd9dec27b3bee17c729131d1fd3e6d9943d479f1156ce38af8cd599"
  arm64:
    url: https://nodejs.org/dist/v22.23.2/node-v22.23.2-linux-arm64.tar.gz
    sha256: "013b59cfd2819703a6f4a14ab891fc46fc2a4e3f5bcd92de3fb4929b43e35b30"
  amd64:
    url: https://nodejs.org/dist/v22.23.2/node-v22.23.2-linux-x64.tar.gz
    sha256: "b294a556e639d64338823920e5866c21c02741742d2e1529ee1a225c1ec9252a"
