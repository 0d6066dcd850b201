# Node.js 24.19.0. Newer versions: https://nodejs.org/dist/
# It is not published for 32-bit ARM: use Node.js 22 there.
- name: node
  arm64:
    url: https://nodejs.org/dist/v24.19.0/node-v24.19.0-linux-arm64.tar.gz
    sha256: "d28c8a5bf0a808f0ed434a1dce8c54ae98f0371c0bd86ac58abc613f73e6643f"
  amd64:
    url: https://nodejs.org/dist/v24.19.0/node-v24.19.0-linux-x64.tar.gz
    sha256: "f625d97cd707df4ff96254916fbc5ff014f09c09effe5a1e0ca8f6d41a8789d4"
