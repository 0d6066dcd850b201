name: Node.js
detect: [{files: [package.json, server.js]}]
toolchain: node
debian12: "18.19"
debian13: "20.19"
version:
  - {files: [package.json], pattern: '"node" *: *"[>=~^v ]*([0-9.]+)', value: '\1'}
  - {files: [.nvmrc, .node-version], pattern: '^v?([0-9.]+)', value: '\1'}
  - {files: [package.json], pattern: '"(vite|astro|next)" *:', value: "20.19"}
build:
  - - when: pinned
      packages: libatomic1
      value: |
        mkdir .node && ln -s ${download:node}/bin .node/bin
        PATH=$PWD/.node/bin:$PATH
    - {packages: "nodejs, npm"}
  - - {files: [package-lock.json], value: npm ci --no-audit --no-fund}
    - {files: [pnpm-lock.yaml], value: npx --yes pnpm@10 install --frozen-lockfile}
    - {files: [yarn.lock], pattern: '^# yarn lockfile v1', value: npx --yes yarn@1 install --frozen-lockfile}
    - {files: [package.json], value: npm install --no-audit --no-fund}
  - - {files: [package.json], pattern: '"(heroku-postbuild)" *:', value: 'npm run \1'}
    - {files: [package.json], pattern: '"build" *: *"', value: npm run build}
web:
  # The start script of these is a server for development, so their result is served as files.
  - files: [package.json]
    pattern: '"start" *: *"react-scripts start'
    value: busybox httpd -f -p $HOST:$PORT -h build
    packages: busybox
    scratch: true
  - files: [package.json]
    pattern: '"(start|dev)" *: *"(vite|astro dev)[" ]'
    value: busybox httpd -f -p $HOST:$PORT -h dist
    packages: busybox
    scratch: true
  - {files: [package.json], pattern: '"start" *: *"', value: npm start}
  - {files: [server.js, index.js, app.js], pattern: '\.listen\(', value: node \f.js}
path: [.node/bin, node_modules/.bin]
env: [NODE_ENV=production, npm_config_cache=/tmp/npm, npm_config_update_notifier=false]
