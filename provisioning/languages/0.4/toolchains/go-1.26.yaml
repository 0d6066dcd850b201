# Go 1.26.7. Newer versions: https://go.dev/dl/
- name: go
  armhf:
    url: https://dl.google.com/go/go1.26.7.linux-armv6l.tar.gz
    sha256: "6a41557335d1d9fa9bfc7439cedcfd0e4df2fc83d916175b5f3eae4685f5fe3f"
  arm64:
    url: https://dl.google.com/go/go1.26.7.linux-arm64.tar.gz
    sha256: "5a4ec883379d51ee9ce1040d5e87f8d35e20387574dd8c947feb01eabc3c1b37"
  amd64:
    url: https://dl.google.com/go/go1.26.7.linux-amd64.tar.gz
    sha256: "ffb5f8de10c62550dfddab66b36b57030721e0a44a3218e9e1181d7b59f121ca"
