# What all recipes share.

# These rules apply before a recipe is chosen.
mistakes:
  - files: [Procfile.txt, procfile, ProcFile, PROCFILE, procfile.txt]
    unless: [{files: [Procfile]}]
    refuse: '\p is not read. Rename it: git mv \p Procfile'
  - files: [Procfile]
    pattern: '^static:'
    unless: [declared-site, web-process]
    refuse: >-
      Procfile: expected "static: FOLDER", with a folder of the app whose name has only letters, digits, ".", "_" and "-"

# These apply after the recipe's own.
rules:
  - files: [Dockerfile, Containerfile, heroku.yml]
    unless: [{when: front-end}]
    note: '\p is not built. If the app needs its commands, variables or packages, see: ssh covey@PI help settings'
  # Many authors write these facts nowhere else.
  - all: [image-command]
    unless: [{when: front-end}, {when: processes}]
    note: '\p starts it with: \1'
  - files: ["Dockerfile*", "docker/Dockerfile*"]
    pattern: '^(ENV)?[[:blank:]]+(DJANGO_SETTINGS_MODULE|FLASK_APP)[ =]"?([A-Za-z0-9_.:]+)([" ]|$)'
    unless: [{when: front-end}]
    note: '\p sets \2. To set it too, run: ssh covey@PI config APP set \2=\3'
  - files: [Aptfile]
    note: 'warning: Aptfile is not read. List its packages in the app''s settings (docs/reference/settings.md)'
  - files: [app.json]
    pattern: '"(env|addons|scripts|buildpacks|formation|cron)" *:'
    note: 'warning: app.json is not read, so its "\1" has no effect. Use the app''s settings (docs/reference/settings.md)'
  - files: [ENV, .profile, .buildpacks, static.json, _redirects, _headers, public/_redirects, public/_headers]
    note: 'warning: \p is not read. Use the app''s settings (docs/reference/settings.md)'
  - files: [Procfile]
    pattern: '^static:'
    all: [web-process]
    note: 'warning: Procfile: "static" has no effect beside a web process, which must serve those files itself'
  - all: [node-build]
    unless: [builds-with-node, front-end-at-top, {setting: frontEnd}, {setting: build}]
    note: >-
      warning: package.json's build script is not run, because the app has another language. If the app needs its result,
      run: ssh covey@PI settings APP set source.frontEnd=.
  - files: [package.json]
    pattern: '"(build[:-][a-z:-]+)" *:'
    unless: [node-build, {setting: build}]
    note: >-
      warning: package.json's script \1 is not run. If the app needs its result, run:
      ssh covey@PI settings APP set build.packages=npm "source.build='npm install && npm run \1'"
  - files: ["*/package.json"]
    key: scripts.build
    pattern: 'vite|webpack|react-scripts|vue-cli|ng build|rollup|parcel|esbuild|tailwind'
    except: not-the-app
    unless: [built-front-ends, node-build, {setting: frontEnd}, {when: front-end}]
    note: '\p is not built. If it is the app''s front end, run: ssh covey@PI settings APP set source.frontEnd=\d'
  # An example has public passwords, so it is never copied unasked.
  - files: [.env.example, .env.sample, .env.template, .env.dist, example.env, sample.env, env.example, env_example, env_dist]
    unless: [{when: front-end}]
    note: '\p lists its variables. To set them, fill in a copy and run: cat .env | ssh covey@PI config APP import'
  - all: [example-configuration]
    unless: [{when: front-end}]
    note: '\p is an example. If the app needs such a file, run after this push: ssh covey@PI files APP put PATH < FILE (in PowerShell, inside cmd /c "...")'
  - all: [crontab]
    unless: [{when: front-end}]
    note: |
      \p has a scheduled job, which does not run: \3
        ssh covey@PI settings APP set "jobs.NAME.schedule='\1'" "jobs.NAME.command='COMMAND'"
  - all: [mentions-cron]
    unless: [{when: front-end}, crontab]
    note: >-
      \p mentions cron. For a scheduled job, run:
      ssh covey@PI settings APP set jobs.NAME.schedule=@hourly "jobs.NAME.command='COMMAND'"
  - {setting: proxy, proxy: true}
  - files: ["**/*.php", "**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
    pattern: '["''](sqlite3?:/*)?(/tmp/[A-Za-z0-9_./-]+\.(db|sqlite3?))["'']'
    except: not-the-app
    note: >-
      warning: \p names the database \2, but /tmp is emptied at each restart, and has no backup. If the app uses
      that file, set its option for another path, in ${self:home}
  - {all: [listens-on-localhost], unless: [listens-elsewhere, {when: front-end}], proxy: true}
  - files: ["**/*.php", "**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
    pattern: REDIS_URL
    except: not-the-app
    note: '\p reads REDIS_URL. If the app needs Redis and has none yet, run: ssh covey@PI add redis --for APP'
  - files: ["**/*.py", "**/*.js", "**/*.ts", "**/*.go"]
    pattern: '(localhost|127\.0\.0\.1)["'', :port=]+6379|redis://(localhost|127\.0\.0\.1)|\bRedis\(\)'
    except: not-the-app
    unless:
      - {files: [Procfile], pattern: redis-server}
      - {files: ["**/*.py", "**/*.js", "**/*.ts", "**/*.go"], except: not-the-app, pattern: 'REDIS_URL|[Ee]nv.*BROKER'}
    note: |
      \p expects Redis on localhost. If no variable changes that, the app can run its own, which is open to the other apps on its Pi:
        ssh covey@PI settings APP set packages=redis-server "processes.redis='redis-server --bind 127.0.0.1'"
  - all: [reads-database-url]
    unless:
      - needs-short-scheme
      - {files: ["**/*.py"], except: not-the-app, pattern: 'sqlite3\.connect\('} # it works without
    note: '\p reads DATABASE_URL. If the app needs PostgreSQL and has none yet, run: ssh covey@PI add postgres --for APP'
  - all: [reads-database-url, needs-short-scheme]
    note: >-
      warning: the app seems to take DATABASE_URL only if it begins with postgres://.
      If it is to use PostgreSQL, run once: ssh covey@PI add postgres --for APP --scheme postgres
image-command:
  - {files: ["Dockerfile*", "docker/Dockerfile*"], pattern: '^(CMD [[:print:]]*)'}
  - {files: ["Dockerfile*", "docker/Dockerfile*"], pattern: '^(ENTRYPOINT [[:print:]]*)'}
example-configuration:
  - files: ["*config*example*", "*config*sample*", "example*config*", "sample*config*", "*settings*example*", "*settings*sample*",
            "config*.dist*", "config*template*", "config/*example*", "config/*sample*"]
  - files: ["*.example.*", "*/*.example.*", "*.sample.*", "*/*.sample.*", "*/*.py.example"]
    except: not-the-app
crontab:
  - files: ["**/*crontab*", "**/cronjob*", "**/*.cron", "*/cron*/*", "*/*/cron*/*"]
    except: not-the-app
    pattern: '^([0-9*/,-]+( +[0-9*/,-]+){4}) +([[:print:]]+)'
mentions-cron: [{files: ["README.m*", "readme.m*", "README.rs*"], pattern: '\b[Cc]ron(tab|jobs?)?\b|\* \* \* +[a-z/]'}]
listens-on-localhost:
  - files: ["*.js", "*.mjs", "src/*.js", "src/*.ts"]
    except: not-the-app
    pattern: '\.listen\(([^,()]*, *(["''](localhost|127\.0\.0\.1)["'']|hostname\b)|[{] *port: *[A-Za-z0-9]+ *[}])'
  - files: ["**/*.go", "**/*.rs"]
    except: not-the-app
    pattern: '(ListenAndServe|\.Run|\.Start|bind)\(+"(localhost|127\.0\.0\.1)[:"]'
# Such an app may keep a second port to itself on purpose.
listens-elsewhere:
  - files: ["**/*.js", "**/*.mjs", "**/*.ts", "**/*.go", "**/*.rs"]
    except: not-the-app
    pattern: '0\.0\.0\.0|":[0-9]+"|(env\.|[Ee]nv\("|var\(")(PORT|HOST)|flag\.|\.listen\([A-Za-z0-9_]+(\)|, *(\(|function))'
reads-database-url:
  - files: ["**/*.php", "**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
    pattern: DATABASE_URL
    except: not-the-app
# A link's URL begins with postgresql://. This app compares with the other name, and never with that one.
needs-short-scheme:
  - files: ["**/*.php", "**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
    pattern: '((case|[=!]=) *["'']postgres(:|://)?|([Ww]ith\(|HasPrefix\([^,]*,) *["'']postgres(:|://))["'']'
    except: not-the-app
    unless:
      - files: ["**/*.php", "**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
        pattern: '["'']postgresql["'':+]'
        except: not-the-app

# These apply if no recipe can tell what to run.
unclear:
  - files: ["*/requirements.txt", "*/pyproject.toml", "*/go.mod", "*/Cargo.toml", "*/composer.json", "*/package.json"]
    except: not-the-app
    note: 'If the app is in the folder \d, run: ssh covey@PI settings APP set source.folder=\d'
  - {all: [image-command], note: '\p has: \1'}
  - files: [pyproject.toml, setup.cfg, setup.py]
    pattern: '(^\[project\.scripts\]|^\[tool\.poetry\.scripts\]|console_scripts[ "'':=[]+)[[:space:]]*["'']?([A-Za-z0-9_-]+)"? *='
    note: '\p installs commands, of which the first is: \2'
  - files: [manage.py]
    pattern: DJANGO_SETTINGS_MODULE
    unless: [{files: [requirements.txt, pyproject.toml, Pipfile, setup.py]}]
    refuse: '\p needs Django, but no file lists the app''s packages. Where the app works, run "pip freeze > requirements.txt", and commit that file'
  - files: ["*/index.php"]
    except: not-the-app
    note: 'If the folder \d has its pages, run: ssh covey@PI settings APP set processes.php=\d'
  - files: ["*.php"]
    unless: [{files: ["*/index.php"], except: not-the-app}]
    refuse: >-
      the app has no index.php. Give its first page that name. Or commit a Procfile with the line "php: .", which serves
      this whole folder, and open /\p

# These apply after any refusal.
refused:
  - note: |
      Settings can say what the app's files do not. Set what applies, and push again:
        a web server   ssh covey@PI settings APP set "processes.web='COMMAND'"
        a bot          ssh covey@PI settings APP set processes.web=null "processes.worker='COMMAND'"
        only a job     ssh covey@PI settings APP set processes.web=null jobs.main.schedule=@hourly "jobs.main.command='COMMAND'"
        a site         ssh covey@PI settings APP set processes.static=FOLDER (or processes.php=FOLDER)
        its folder     ssh covey@PI settings APP set source.folder=FOLDER
        its packages   ssh covey@PI settings APP set "source.install='COMMAND'"

worker:
  note: >-
    it opens no port, so it runs as a worker. If it is a web server, run:
    ssh covey@PI settings APP set "processes.web='COMMAND'"
has-worker: [{files: [Procfile], pattern: 'worker *:|celery|\brq|huey|dramatiq|\barq|qcluster'}]
web-process: [{files: [Procfile], pattern: '^(web|wsgi|php) *:'}]
declared-site:
  - files: [Procfile]
    pattern: '^static: *([A-Za-z0-9_.][A-Za-z0-9_./-]*) *$'
    unless: [web-process, {files: [Procfile], pattern: '^static:.*\.\.'}]
node-process: [{files: [Procfile], pattern: '^web: *(node|npm|npx|yarn|pnpm)( [^&;]*)?$'}]
node-start: [{files: [package.json], key: scripts.start}]
node-build: [{files: [package.json], key: scripts.build}, {files: [package.json], key: scripts.heroku-postbuild}]
builds-with-node: [] # the recipe for Node.js replaces this
not-the-app: ["test*/**", "test_*", "conftest*", "example*/**", "docs/**", "*venv/**", "*node_modules/**"]

# ---- an app with parts in folders at its top (recipe_parts.c) ----

has-no-parts: [declared-site, {files: [config.ru, pom.xml, build.gradle, build.gradle.kts, project.clj, build.sbt, mix.exs]}]
front-ends:
  - built-front-ends
  - {files: ["front*/index.html", "client*/index.html", web/index.html, ui/index.html, "front*/public/index.html"]}
built-front-ends:
  - files: ["[Ff]ront*/package.json", "*[-_]front*/package.json", "[Cc]lient*/package.json", "*[-_]client/package.json",
            web/package.json, webapp/package.json, ui/package.json, "*[-_]ui/package.json"]
    key: scripts.build
back-ends:
  - files: ["*/requirements.txt", "*/pyproject.toml", "*/Pipfile", "*/package.json", "*/go.mod", "*/Cargo.toml", "*/composer.json"]
    except: not-the-app
# Beside a site at the top, a program in any other folder is taken for a tool.
named-back-ends:
  - files: ["back*/requirements.txt", "back*/pyproject.toml", "back*/package.json", "back*/go.mod",
            server/requirements.txt, server/pyproject.toml, server/package.json, server/go.mod]
  # A folder of this name may also hold functions for a hosting service, to which the site forwards nothing.
  - files: [api/requirements.txt, api/pyproject.toml, api/package.json, api/go.mod]
    all: [{files: ["vite.config.*", package.json, vue.config.js], pattern: 'proxy"? *:'}]
# The top has a command, but not the packages that it needs.
only-starts-a-folder:
  - files: [Procfile]
    unless:
      - files: [requirements.txt, pyproject.toml, Pipfile, setup.py, package.json, go.mod, Cargo.toml, composer.json, CMakeLists.txt, main.c, server.c]
  - files: [package.json]
    key: scripts.start
    pattern: 'concurrently|npm-run-all|run-p |cd |--prefix|(back[a-z-]*|server|api)/'
    unless: [installs-folders, {files: [package.json], pattern: '"(express|fastify|koa|hono|socket\.io)" *:'}]
installs-folders: [workspaces, {files: [package.json], pattern: '"(build|heroku-postbuild|install|postinstall)" *:'}]
workspaces: [{files: [package.json], key: workspaces}, {files: [pnpm-workspace.yaml]}]
# A program at the top gets a front end only if nothing else builds it.
unbuilt-front-end:
  - all: [built-front-ends]
    unless:
      - {all: [installs-folders, node-start]}
      - {files: ["*/dist/index.html", "*/build/index.html"]}
# The package.json at the top builds the files that a program of another language serves.
front-end-at-top:
  - files: [requirements.txt, pyproject.toml, Pipfile, go.mod]
    all: [node-build, serves-front-end]
    unless: [node-start, node-process, {files: [server.js, "*/dist/index.html", "*/build/index.html"]}]
  - all: [only-assets, node-build, {files: [.gitignore], pattern: '(static|assets|public)/.*(build|dist|bundle|css|js)'}]
    unless: [node-start, node-process, {files: [server.js]}]
# That package.json makes scripts and styles for the program's own pages, and no site.
only-assets:
  - files: [requirements.txt, pyproject.toml, Pipfile, go.mod, composer.json]
    unless: [{files: [index.html, public/index.html, src/index.html]}]
serves-front-end:
  - {files: ["**/*.go"], except: not-the-app, pattern: '^//go:embed .*\b(dist|build)\b'}
  - files: ["**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
    except: not-the-app
    pattern: '([Ff]ront[a-z_-]*|[Cc]lient|\bweb|webapp|\bui)["''/]["''/, ]*(dist|build)["''/[:space:]]'
front-end-rules:
  - {proxy: true}
  - files: ["vite.config.*", "*/vite.config.*", "*/vue.config.js", "*/proxy.conf.json", "*/src/setupProxy.js"]
    pattern: 'replace\(/\^\\/api/, *["'']{2}|["'']\^/api["''] *: *["'']{2}'
    env: [FRONT_STRIPS=/api]
# On its author's computer it calls the back end at localhost. Here both have one host name.
front-end:
  build: |
    if [ -e .site ]; then
      find .site/ -type f \( -name '*.js' -o -name '*.html' \) -exec sed -Ei 's,(http|ws)://(localhost|127\.0\.0\.1):[0-9]{4}\b,,g' {} +
      { printf 'Status: 200 OK\nContent-Type: text/html\n\n'; cat .site/index.html; } >.site/.page
    fi
  scratch: true

# Apache takes the visitors, sends the files of a front end, and passes all else to the web process.
proxy:
  value: . $CONFIG_DIR/proxy.sh;
  packages: apache2-bin, media-types
  spec: proxy-configuration
proxy-configuration: |
  files:
    - path: proxy.sh
      content: |
        # Prints the sockets on which this user listens, such as "0100007F:1F90 INODE".
        listeners() { cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk -v uid=$UID '$4 == "0A" && $8 == uid { print $2, $10 }'; }
        # Apache starts when the program listens, so that the health check waits for that.
        run_proxy() {
          until listeners | grep -qvxFf <(echo "$1"); do sleep 0.1; done
          listeners | grep -q ":$(printf %04X $PORT) " || sleep 1 # it may open several ports
          sockets=$(listeners | grep -vxFf <(echo "$1") | sort)
          read -r socket _ < <(grep ":$(printf %04X $PORT) " <<<"$sockets"; echo "$sockets")
          [[ $socket == 00000000000000000000000001000000:* ]] && host='[::1]' || host=127.0.0.1
          port=$((16#$(cut -d: -f2 <<<"$socket")))
          # A Route's password protects only the ports that the app's settings name.
          if [[ $port != "$PORT" && $host != '[::1]' && $socket != *7F:* ]]; then
            echo "The back end has opened port $port to the network instead of \$PORT. Run:" \
              "ssh covey@${node:name}.local settings $(cut -d. -f1 <<<"$INSTANCE")" \
              "set \"ports='[{name: http}, {name: backend, port: $port}]'\"" >&2
            kill $$
            return
          fi
          export BACKEND=http://$host:$port FRONT_STRIPS=$FRONT_STRIPS
          # A front end without a site has put its files where the program serves them.
          [ -e "$FRONT_SITE" ] || export FRONT_SITE=/nonexistent
          ROOT=$FRONT_SITE bash $CONFIG_DIR/apache.sh -f $CONFIG_DIR/proxy.conf
          kill $$
        }
        if [ "$PORT_BACKEND" ]; then
          export HOST=127.0.0.1 PORT=$PORT_BACKEND
          earlier=$(listeners)
          run_proxy "$earlier" &
        fi
    - path: proxy.conf
      content: |
        ServerRoot /usr/lib/apache2
        LoadModule mpm_event_module modules/mod_mpm_event.so
        LoadModule asis_module modules/mod_asis.so
        LoadModule authz_core_module modules/mod_authz_core.so
        LoadModule headers_module modules/mod_headers.so
        LoadModule mime_module modules/mod_mime.so
        LoadModule proxy_module modules/mod_proxy.so
        LoadModule proxy_http_module modules/mod_proxy_http.so
        LoadModule rewrite_module modules/mod_rewrite.so
        Listen ${self:host}:${port:http}
        ServerName localhost
        ServerTokens Prod
        DefaultRuntimeDir /tmp
        PidFile /tmp/apache.pid
        ErrorLog "|/bin/cat"
        StartServers 1
        MinSpareThreads 1
        MaxRequestWorkers 200
        Timeout 86400
        LimitRequestBody 0
        AllowEncodedSlashes NoDecode
        TypesConfig /etc/mime.types
        AddCharset utf-8 .css .js .mjs
        ProxyPreserveHost On
        ProxyAddHeaders Off
        <Proxy ${BACKEND}>
          ProxySet upgrade=websocket flushpackets=on disablereuse=on retry=0
        </Proxy>
        Include ${self:configDir}/private.conf
        <Directory ${FRONT_SITE}>
          Header set Cache-Control no-cache
          <Files .page>
            SetHandler send-as-is
          </Files>
        </Directory>
        # A page that the program lacks is a route of the front end.
        <If "%{REQUEST_METHOD} == 'GET' && %{HTTP_ACCEPT} =~ m#text/html# && -f '${FRONT_SITE}/.page'">
          ProxyErrorOverride On 404
          ErrorDocument 404 /.page
        </If>
        RewriteEngine On
        RewriteCond %{ENV:REDIRECT_STATUS} =404
        RewriteRule ^/\.page$ ${FRONT_SITE}/.page [L]
        RewriteCond %{REQUEST_METHOD} !^(GET|HEAD)$ [OR]
        RewriteCond %{HTTP:Upgrade} . [OR]
        RewriteCond %{REQUEST_URI} /\.(?!well-known/)
        RewriteRule ^ - [S=3]
        RewriteCond ${FRONT_SITE}$0 -f
        RewriteRule .* ${FRONT_SITE}$0 [L]
        RewriteCond ${FRONT_SITE}$0/index.html -f
        RewriteRule .* ${FRONT_SITE}$0/index.html [L]
        RewriteCond ${FRONT_SITE}$0.html -f
        RewriteRule .* ${FRONT_SITE}$0.html [L]
        RewriteCond %{THE_REQUEST} "^\S+ (?:https?://[^/]*)?(?:${FRONT_STRIPS}(?=/))?(/[^? ]*)"
        RewriteRule ^ ${BACKEND}%1 [P,NE]
        RewriteRule ^ - [R=400]

# Serves the folder that the build has linked to as .site.
site:
  value: ROOT=$PWD/.site bash $CONFIG_DIR/apache.sh -f $CONFIG_DIR/apache.conf
  packages: apache2-bin, media-types
  build: |
    set -- .site/*.html
    [ -f .site/index.html ] || [ $# != 1 ] || [ ! -f "$1" ] || ln -s "./${1#.site/}" .site/index.html
    [ -f .site/index.html ] || { echo "error: the folder $(readlink .site) has no index.html"; exit 1; }
  spec: site-configuration
  scratch: true
site-configuration: |
  files:
    - path: apache.conf
      content: |
        ServerRoot /usr/lib/apache2
        LoadModule mpm_event_module modules/mod_mpm_event.so
        LoadModule authz_core_module modules/mod_authz_core.so
        LoadModule dir_module modules/mod_dir.so
        LoadModule headers_module modules/mod_headers.so
        LoadModule mime_module modules/mod_mime.so
        LoadModule rewrite_module modules/mod_rewrite.so
        Listen ${self:host}:${port:http}
        ServerName localhost
        ServerTokens Prod
        DefaultRuntimeDir /tmp
        PidFile /tmp/apache.pid
        ErrorLog "|/bin/cat"
        StartServers 1
        MinSpareThreads 1
        MaxRequestWorkers 100
        EnableSendfile On
        TypesConfig /etc/mime.types
        AddType application/json .map
        AddCharset utf-8 .css .js .mjs .txt .md
        DocumentRoot ${ROOT}
        Include ${self:configDir}/private.conf
        # Browsers ask again, so a push shows at once.
        Header set Cache-Control no-cache
        <IfFile ${ROOT}/404.html>
          ErrorDocument 404 /404.html
        </IfFile>
        RewriteEngine On
        RewriteRule (/\.(?!well-known/)|^/Procfile$|\.(php[0-9]?|phtml)$) - [NC,R=404]
        # Apache's own redirect to a folder's name with a slash would lead to http://.
        RewriteCond %{HTTP:X-Forwarded-Proto} =https
        RewriteCond ${ROOT}$0/index.html -f
        RewriteRule ^.*[^/]$ https://%{HTTP_HOST}$0/ [R=301,L]
        RewriteCond ${ROOT}$0 -f [OR]
        RewriteCond ${ROOT}$0/index.html -f
        RewriteRule .* - [L]
        RewriteCond ${ROOT}$0.html -f
        RewriteRule .* ${ROOT}$0.html [L]
        # What is left is a missing file, or a route of a single-page app.
        RewriteCond %{HTTP_ACCEPT} !text/html
        RewriteRule \.[^/]*$ - [R=404]
        RewriteRule \.html$ - [R=404]
        RewriteCond ${ROOT}/200.html -f
        RewriteRule .* ${ROOT}/200.html [L]
        RewriteCond ${ROOT}/404.html !-f
        RewriteRule .* ${ROOT}/index.html [L]
        RewriteRule .* - [R=404]

# Each "spec" gets these further files. They keep Apache from sending private files.
apache-files: |
  - path: deny.conf
    content: |
      Require all denied
      # "Satisfy Any" in an .htaccess would lift that.
      <IfModule access_compat_module>
        Satisfy All
      </IfModule>
  - path: private.conf
    content: |
      # Databases, backups and the files for containers. A route of the app may have such a name.
      <If "%{REQUEST_FILENAME} =~ m!@PRIVATE@!i && %{REQUEST_FILENAME} !~ m!@EXCEPTIONS@!i && -f %{REQUEST_FILENAME}">
        Include ${self:configDir}/deny.conf
      </If>
  - path: apache.sh
    content: |
      # Apache sees only the name of a symbolic link. So this closes the links to private files by their names.
      shopt -s nocasematch
      private='@PRIVATE@' exceptions='@EXCEPTIONS@' hidden='/[.][^./]'
      root=$(realpath -m "$ROOT") app=$(realpath "${self:buildDir}") rules=()
      declare -A seen
      close_links() {
        local link target path name test
        [ -d "$1" ] && [ -z "${seen[$1]}" ] || return 0
        seen[$1]=1
        while IFS= read -rd '' link; do
          target=$(realpath -m "$link")
          path=/$(realpath -m --relative-to "$root" "$target" | sed -E 's,(^|/)[.](well-known|pnpm)(/|$),/,g')
          if [[ $path =~ $hidden || (! -d $target && $path =~ $private && ! $path =~ $exceptions) ]]; then
            name=$(printf %s "${link##*/}" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g')
            test="%{REQUEST_FILENAME} =~ m!/$name\$! && -L %{REQUEST_FILENAME}"
            [ -f "$target" ] || test="%{REQUEST_URI} =~ m!/$name(/|\$)!"
            rules+=(-c "<If \"$test\">" -c "Include $CONFIG_DIR/deny.conf" -c '</If>')
          elif [[ $target/ == "$app"/* ]]; then
            close_links "$target"
          fi
        done < <(find "$1" -mindepth 1 -name '.*' ! -name .well-known -prune -o -type l -print0 -o -name node_modules -prune)
      }
      close_links "$root"
      exec /usr/sbin/apache2 -DFOREGROUND "$@" "${rules[@]}"
