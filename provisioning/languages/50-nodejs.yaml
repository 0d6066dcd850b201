name: Node.js
detect: [{files: [package.json, server.js]}]
unless: [{all: [declared-site], unless: [node-build]}]
builds-with-node: [node-build]
toolchain: node
series: major
debian12: "18.20.4"
debian13: "20.19.2"
version:
  - {setting: version, value: '\1'}
  - {files: [package.json], key: engines.node, pattern: '([[:print:]]+)', value: '\1'}
  - {files: [package.json], key: volta.node, pattern: '([[:print:]]+)', value: '\1'}
  - {files: [.nvmrc, .node-version], pattern: '^ *([[:alnum:]][[:graph:]]*)', unless: [latest], value: '\1'}
  - {files: [.tool-versions], pattern: '^node(js)? +([[:graph:]]+)', value: '\2'}
  - {all: [latest], value: ">=22"}
  - {all: [needs-node-20], value: ">=20.19", note: '\1'}
  - {all: [locks-node-22], unless: [names-version], value: ">=22", note: a package}
  - {uses: astro, value: ">=22.12", note: astro}
  - {files: [package.json], pattern: '"better-sqlite3" *: *"[~^]?12', value: ">=20", note: better-sqlite3}
  - {files: [package.json], pattern: '"better-sqlite3" *: *"[~^]?1[3-9]', value: ">=22.13", note: better-sqlite3}
  - {files: [package.json], pattern: '"pnpm@1[1-9]', value: ">=22.13", note: pnpm}
  - {files: ["*.js", "*.mjs", "src/*.js", "server/*.js"], pattern: '["'']node:sqlite["'']', value: ">=22.13", note: "node:sqlite"}
# Older releases of these tools run on Node.js 18, but their newest plugins often do not.
needs-node-20:
  - {files: [package.json], pattern: '"(vite)" *: *"[~^>=]*([7-9]|[1-9][0-9]|latest)'}
  - {uses: vite|next|nuxt|@angular/core, unless: [names-version]}
locks-node-22: [{files: [package-lock.json], pattern: '"node": ">= ?22[0-9.]*"'}]
names-version:
  - {files: [.nvmrc, .node-version]}
  - {files: [.tool-versions], pattern: '^node'}
  - {files: [package.json], key: volta.node}
  - {files: [package.json], key: engines.node, pattern: '^[~^v]?[0-9][^|]*$'}
latest: [{files: [.nvmrc, .node-version], pattern: '^(lts/|node|stable|latest)'}]
dependencies: [{files: [package.json], pattern: '"(\1)" *: *"([~^<>=*0-9]|latest)'}]

build:
  - - when: pinned
      packages: libatomic1
      value: |
        mkdir .node && ln -s ${download:node}/bin .node/bin
        export PATH=$PWD/.node/bin:$PATH npm_config_nodedir=${download:node}
    # Only Debian's own node-gyp finds the installed headers, and any other would download them.
    - packages: nodejs, npm
      value: '[ -e /usr/bin/node-gyp ] || [ ! -d /usr/include/node ] || export npm_config_nodedir=/usr'
  - - {value: 'export PATH=$PWD/.tools/bin:$PATH JOBS=${BUILD_JOBS:-1} npm_config_update_notifier=false'}
  - - {uses: cypress, value: export CYPRESS_INSTALL_BINARY=0} # a browser for its tests
  # The package manager stays in the result, because scripts and the Procfile may call it.
  - - files: [package.json]
      key: packageManager
      pattern: '^(pnpm@[0-9.]+|npm@[0-9.]+|yarn@1\.[0-9.]+)'
      install: npm install --global --prefix .tools \1
    - files: [package.json]
      key: packageManager
      pattern: '^yarn@([0-9.]+)'
      install: npm install --global --prefix .tools @yarnpkg/cli-dist@\1
    - {all: [pnpm], files: [pnpm-lock.yaml], pattern: '^lockfileVersion: .?6', install: npm install --global --prefix .tools pnpm@8}
    - {all: [pnpm], install: npm install --global --prefix .tools pnpm@10}
    - {all: [yarn], files: [yarn.lock], pattern: '^  version: [56]$', install: npm install --global --prefix .tools @yarnpkg/cli-dist@3}
    - {all: [yarn, modern-yarn], install: npm install --global --prefix .tools @yarnpkg/cli-dist@4}
    - {all: [yarn], install: npm install --global --prefix .tools yarn@1}
  # Corepack would download that package manager again, also at a start.
  - - files: [package.json]
      pattern: '[" ]corepack '
      install: |
        mkdir -p .tools/bin
        printf '#!/bin/sh\ncase $1 in npm | npx | pnpm | yarn) exec "$@" ;; esac\n' >.tools/bin/corepack
        chmod +x .tools/bin/corepack
  - - {install: 'touch "$TMPDIR/installing"'}
  - - {setting: install, install: '( \1 )'}
    - {all: [pnpm], install: 'CI=true pnpm install --prod=false --store-dir "$HOME/pnpm"'}
    - all: [yarn, modern-yarn]
      env: [YARN_NODE_LINKER=node-modules]
      value: |
        export YARN_NODE_LINKER=node-modules
        echo 'keep yarn.lock' >>"$TMPDIR/dependencies"
      install: yarn install $([ ! -f yarn.lock ] || echo --immutable)
    - {all: [yarn], install: yarn install --frozen-lockfile --production=false}
    # Its author runs "npm install", and may never notice that the lock file is out of date.
    - files: [package-lock.json, npm-shrinkwrap.json]
      install: |
        npm ci --include=dev --no-audit --no-fund 2>"$TMPDIR/errors" || {
          grep -q 'code EUSAGE' "$TMPDIR/errors" || { cat "$TMPDIR/errors"; exit 1; }
          echo 'warning: \p is out of date, so npm chooses the versions that it lacks'
          npm install --include=dev --no-audit --no-fund
        }
    - {files: [package.json], install: npm install --include=dev --no-audit --no-fund}
  # The build script enters a folder whose packages its author has installed by hand.
  - - files: [package.json]
      key: scripts.build
      pattern: '(^cd +|--prefix[ =])([A-Za-z0-9_./-]+)'
      unless: [workspaces, {setting: install}, {files: [package.json], key: scripts.build, pattern: 'install| ci\b| i\b'}]
      install: '[ -d \2/node_modules ] || [ ! -f \2/package.json ] || npm install --prefix \2 --include=dev --legacy-peer-deps --no-audit --no-fund'
  - - value: |
        cat >>"$TMPDIR/dependencies" <<END
        keep node_modules .tools
        from package.json package-lock.json npm-shrinkwrap.json yarn.lock pnpm-*.yaml .npmrc .yarn* .pnpmfile.* patches *.prisma *.tgz
        copy .cache .tmp .vite* .astro .prisma .package-lock.json .modules.yaml .yarn-* *.tsbuildinfo
        move .bin .modules.yaml .pnpm-workspace-state*
        END
  # Every change counts if the installer copies or compiles code of the app, or writes files among it.
  - - {all: [installs-own-code], value: 'echo ''from *'' >>"$TMPDIR/dependencies"'}
    - {files: [package.json], pattern: '"(postinstall|prepare)" *:', unless: [modern-yarn], value: '[ -z "$BUILD_REUSED" ] || npm run --if-present postinstall'}
    - {files: [package.json], key: scripts.postinstall, value: '[ -z "$BUILD_REUSED" ] || yarn run postinstall'}
    - install: |
        if find . -name '.?*' -prune -o -name node_modules -prune -o -type f -cnewer "$TMPDIR/installing" \
          ! -name '*lock*' ! -name package.json -print | grep -q .
        then echo 'from *' >>"$TMPDIR/dependencies"; fi
  - - {files: [package.json], key: scripts.prepare, unless: [modern-yarn], value: '[ -z "$BUILD_REUSED" ] || npm run prepare'}
  - - all: [node-build]
      value: touch "$TMPDIR/start"
      inheritEnv: VITE_*, NEXT_PUBLIC_*, NUXT_PUBLIC_*, PUBLIC_*, REACT_APP_*, VUE_APP_*, GATSBY_*
  # webpack 4 hashes with MD4, which OpenSSL 3 has moved to its legacy provider.
  - - files: [package.json, "*/package.json"]
      pattern: '"(webpack|react-scripts|@vue/cli-service)" *: *"[~^]?[2-4]\.'
      value: export NODE_OPTIONS="--openssl-legacy-provider $NODE_OPTIONS"
  - - {setting: build, value: '( \1 )'}
    - {files: [package.json], key: scripts.heroku-postbuild, value: npm run heroku-postbuild}
    - {files: [package.json], key: scripts.build, value: npm run build}
installs-own-code:
  - {files: [binding.gyp]}
  - {files: [package.json], key: scripts.install}
  - {files: [package.json], key: scripts.preinstall, unless: [{files: [package.json], key: scripts.preinstall, pattern: only-allow}]}
  - {files: [package.json], pattern: '": *"file:'}
  - files: ["*/package.json", "*/*/package.json"]
    except: not-the-app
    pattern: '"(install|postinstall|prepare)" *:'
    all: [workspaces]
pnpm:
  - {files: [package.json], key: packageManager, pattern: '^pnpm@'}
  - {files: [pnpm-lock.yaml], unless: [{files: [package.json], key: packageManager}, {files: [package-lock.json]}]}
yarn:
  - {files: [package.json], key: packageManager, pattern: '^yarn@'}
  - {files: [yarn.lock], unless: [{files: [package.json], key: packageManager}, {files: [package-lock.json]}, pnpm]}
modern-yarn:
  - {files: [package.json], key: packageManager, pattern: '^yarn@[2-9]'}
  - {files: [yarn.lock], pattern: '^__metadata:'}

web:
  - {all: [declared-site], build: ln -s \1 .site, then: built-site}
  - {files: [package.json], unless: [{files: [package.json], key: ""}], refuse: package.json is not valid JSON. Correct it}
  - all: [{when: front-end}, node-build]
    unless: [renders-on-server]
    build: |
      for folder in dist dist/*/browser dist/* build out _site .output/public public; do
        [ -f "$folder/index.html" ] && [ -n "$(find "$folder" -cnewer "$TMPDIR/start" -print -quit)" ] || continue
        ln -s "$folder" .site
        break
      done
    then: front-end
  - files: [package.json]
    key: scripts.start
    pattern: '^(node|nodemon|tsx|ts-node) '
    all: [opens-no-port]
    value: npm start
    worker: true
    then: worker
  - {all: [node-start], unless: [development-server], value: npm start}
  - {uses: "@nestjs/core", all: [node-build], value: node dist/main}
  - {uses: "@sveltejs/adapter-node", value: node build}
  - {uses: "@astrojs/node", value: node dist/server/entry.mjs}
  - {files: [package.json], key: scripts.build, pattern: 'nux[ti] build', value: node .output/server/index.mjs}
  - files: [package.json]
    key: scripts.build
    pattern: next build
    unless: [{files: ["next.config.*"], pattern: 'output: *.export'}]
    value: next start
  - files: [server.js, index.js, app.js, main.js, server.mjs, index.mjs, server/index.js, src/server.js, src/index.js]
    pattern: '\.listen\('
    unless: [{all: [node-build], unless: [server-library, {files: [server.js]}]}]
    value: node \p
  - files: [bot.js, index.js, main.js, src/bot.js, src/index.js]
    all: [bot-library, opens-no-port]
    unless: [node-build]
    value: node \p
    worker: true
    then: worker
  - {files: [package.json], key: "scripts.start:prod", all: [server-library], value: "npm run start:prod"}
  - {files: [package.json], key: scripts.serve, pattern: '\b(node|tsx) ', all: [server-library], value: npm run serve}
  - {all: [started-script, opens-no-port], value: 'node \3', worker: true, then: worker}
  - {all: [started-script], value: 'node \3'}
  - {all: [main-script, bot-library, opens-no-port], value: node ., worker: true, then: worker}
  - {all: [main-script, server-library], value: node .}
  - all: [server-library, node-build]
    refuse: >-
      package.json has \1, but no start script that runs it. Add one, or commit a Procfile with the line "web: COMMAND",
      or with "static: dist" to publish only the built files
  - all: [other-language, node-build]
    refuse: >-
      package.json builds a site, but the app also has \p. Commit a Procfile with the line "web: COMMAND" to run its
      server, or with "static: dist" to publish only the built files
  - all: [node-build]
    build: |
      for folder in dist dist/*/browser dist/* build out _site .output/public .vitepress/dist docs/.vitepress/dist public ""; do
        [ -f "$folder/index.html" ] && [ -n "$(find "$folder" -cnewer "$TMPDIR/start" -print -quit)" ] && break
      done
      [ -n "$folder" ] || {
        echo 'error: the build has made no site that Covey knows. Commit a Procfile with "static: FOLDER" or "web: COMMAND"'
        exit 1
      }
      ln -s "$folder" .site
    note: it has no server for production, so the result of its build script is served as a static site
    then: built-site
  - all: [development-server]
    refuse: >-
      package.json's start script is a server for development, which would publish the source. Add a build script, or
      commit a Procfile with the line "web: COMMAND"
started-script:
  - files: ["Dockerfile*"]
    pattern: '^(CMD|ENTRYPOINT) +[[" ]*node[", ]+(\./|/app/|/usr/src/app/)?([A-Za-z0-9_.][A-Za-z0-9_./-]*)[]" ]*$'
# "npm init" writes index.js there, whether or not that exists.
main-script:
  - files: [package.json]
    key: main
    pattern: '\.[cm]?js$'
    unless: [other-language, {files: [package.json], key: main, pattern: '^index\.js$', unless: [{files: [index.js]}]}]
# Any other package may start a server by itself.
opens-no-port:
  - {all: [bot-library], unless: [may-listen]}
  - {files: ["*.js", "*.mjs", "src/*.js"], unless: [may-listen, {files: [package.json], pattern: '[Dd]ependencies"|"workspaces"'}]}
bot-library:
  - uses: discord\.js|eris|oceanic\.js|telegraf|grammy|node-telegram-bot-api|tmi\.js|mineflayer|whatsapp-web\.js|matrix-bot-sdk|node-cron|node-schedule|cron
may-listen:
  - server-library
  - files: ["**/*.js", "**/*.mjs", "**/*.cjs", "**/*.ts", bin/www]
    except: not-the-app
    pattern: '\.listen\(|Server\(|\bserve\(|\bPORT\b'
renders-on-server:
  - {uses: "@sveltejs/adapter-node|@astrojs/node|@remix-run/serve|@react-router/serve"}
  - {files: [package.json], key: scripts.build, pattern: 'nux[ti] build'}
  - {uses: next, unless: [{files: ["next.config.*"], pattern: 'output: *.export'}]}
development-server:
  - files: [package.json]
    key: scripts.start
    pattern: '^((cross-env|npx|[A-Z_]+=[^ ]*) +)*(vite( dev| serve| preview)?|(astro|next|nuxt|nuxi|vitepress) dev|(react-scripts|react-app-rewired|craco|docusaurus|nest)( --[a-z-]+)* start|(ng|vue-cli-service|webpack) serve|webpack-dev-server|gatsby develop|parcel( [^ &]+\.html)?|eleventy --serve)( +-[^&;]*)?$'
  - files: [package.json]
    key: scripts.start
    pattern: '^(npm run|yarn|pnpm|pnpm run) dev$'
    all: [{files: [package.json], key: scripts.dev, pattern: '^(vite|astro dev|next dev)[^&;]*$'}]
other-language: [{files: [requirements.txt, pyproject.toml, Pipfile, composer.json]}]
server-library: [{uses: express|fastify|koa|hono|@hapi/hapi|socket\.io}]
built-site:
  # With only one page, it is a single-page app also if it has a 404.html.
  build: |
    [ "$(find .site/ -name '*.html' ! -name 404.html)" != .site/index.html ] || ln -s index.html .site/200.html
  then: site

rules:
  - files: [package.json]
    key: scripts.start
    pattern: '^(nodemon) '
    unless: [{uses: nodemon}]
    install: npm install --global --prefix .tools nodemon
  - files: [package.json]
    pattern: '"((start:)?worker)" *: *"(node|tsx|ts-node) '
    unless: [has-worker]
    note: >-
      its script \1 does not run. To add it, run: ssh covey@PI settings APP set "processes.worker='npm run \1'"
  - files: [package.json]
    pattern: '"((db:)?migrate(:deploy|:latest|:up)?)" *: *"[a-z]'
    unless: [{files: [Procfile], pattern: '^release|migrate'}]
    note: >-
      to run its migrations before each new version: ssh covey@PI settings APP set "processes.release='npm run \1'"
  - files: ["vite.config.*", "webpack*.js"]
    except: not-the-app
    pattern: 'process\.env\.([A-Z0-9_]+_(URL|HOST|ORIGIN))'
    all: [node-build]
    note: >-
      \p reads \1 during the build. To set it there, run:
      ssh covey@PI settings APP set "build.env='[{name: \1, value: VALUE}]'"
  - files: ["Dockerfile*", "docker/Dockerfile*"]
    pattern: '^FROM .*node:(2[2-9])'
    when: debian
    unless: [{when: front-end}]
    note: '\p has Node.js \1. If the app needs that version, run: ssh covey@PI settings APP set source.version=\1'
  # These compile themselves where they find no binary to download.
  - {uses: better-sqlite3|sqlite3|bcrypt|argon2|node-pty, buildPackages: "python3, python3-setuptools, make, g++"}
  - {when: 32-bit, uses: canvas, buildPackages: "python3, make, g++, pkg-config, libcairo2-dev, libpango1.0-dev"}
  - files: [package.json]
    pattern: '"next" *: *"[~^>=]*(1[6-9]|[2-9][0-9]|latest)'
    unless: [{files: [package.json], key: scripts.build, pattern: --webpack}]
    needs64: the compiler of Next.js does not exist for 32 bits
  - files: [package.json]
    pattern: '"astro" *: *"[~^>=]*([7-9]|[1-9][0-9]|latest)'
    needs64: the compiler of Astro does not exist for 32 bits; you can build the site on your PC and push the result
  - when: 32-bit
    uses: next|prisma|@prisma/client
    note: 'warning: \1 has no binaries for a 32-bit Pi. If it fails there, use a 64-bit OS (docs/reference/languages.md)'
  - {all: [other-language], unless: [{when: front-end}], note: 'warning: the packages of \p are not installed, because this is a Node.js app'}
  - {files: [yarn.lock], unless: [yarn], note: 'warning: \p is not used. To choose Yarn, set packageManager in package.json'}
  - {files: [pnpm-lock.yaml], unless: [pnpm], note: 'warning: \p is not used. To choose pnpm, set packageManager in package.json'}
  - files: [package-lock.json]
    all: [{files: [package.json], key: packageManager, pattern: '^(pnpm|yarn)@'}]
    note: 'warning: \p is not used, because package.json names another packageManager'
  - files: ["bun.lock*", deno.lock]
    note: 'warning: \p is not used: Covey has Node.js with npm, pnpm and Yarn. Commit the lock file of one of those'
  - files: [package.json]
    pattern: '"(heroku-prebuild|heroku-cleanup)" *:'
    note: 'warning: package.json: the script \1 is not run. Call it from the build script'
  - files: ["vite.config.*"]
    pattern: 'base: *["''](/[A-Za-z0-9_.-]+)'
    note: 'warning: \p: the site looks for its files below \1, but is served at /. Remove "base"'
path: [.tools/bin, .node/bin, node_modules/.bin]
env: [NODE_ENV=production, npm_config_cache=/tmp/npm, npm_config_update_notifier=false, NODE_DISABLE_COMPILE_CACHE=1]
inheritEnv: NPM_*, PNPM_*, YARN_*
caches: [.next/cache, .next/server, node_modules/.cache, node_modules/.vite, node_modules/.vite-temp, .yarn/install-state.gz]
