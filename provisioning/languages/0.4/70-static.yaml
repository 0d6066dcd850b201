name: static files
detect:
  - {files: [index.html, public/index.html, docs/index.html, dist/index.html, www/index.html, site/index.html]}
  - {files: [Procfile], pattern: '^static:'}
web:
  - files: [Procfile]
    pattern: '^static: *([A-Za-z0-9_./-]+)'
    value: busybox httpd -f -p $HOST:$PORT -h \1
    packages: busybox
    build: find . -mindepth 1 -name '.*' ! -name .well-known -prune -exec rm -r {} +
    note: it is served as a static site, so every file is public unless its name begins with a dot
    scratch: true
  - files: [public/index.html, dist/index.html, index.html, docs/index.html, www/index.html, site/index.html]
    value: busybox httpd -f -p $HOST:$PORT -h \d
    packages: busybox
    build: find . -mindepth 1 -name '.*' ! -name .well-known -prune -exec rm -r {} +
    note: it is served as a static site, so every file is public unless its name begins with a dot
    scratch: true
