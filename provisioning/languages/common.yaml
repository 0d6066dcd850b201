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
    note: '\p is not read. Variables and Debian packages that it names belong in the app''s settings'
  - files: [Aptfile]
    note: 'warning: Aptfile is not read. List its packages in the app''s settings (docs/app-settings.md)'
  - files: [app.json]
    pattern: '"(env|addons|scripts|buildpacks|formation|cron)" *:'
    note: 'warning: app.json is not read, so its "\1" has no effect. Use the app''s settings (docs/app-settings.md)'
  - files: [ENV, .profile, .buildpacks, static.json, _redirects, _headers, public/_redirects, public/_headers]
    note: 'warning: \p is not read. Use the app''s settings (docs/app-settings.md)'
  - files: [Procfile]
    pattern: '^static:'
    all: [web-process]
    note: 'warning: Procfile: "static" has no effect beside a web process, which must serve those files itself'
  - all: [node-build]
    unless: [builds-with-node]
    note: 'warning: package.json''s build script is not run, because the app has another language. Commit its result'
  - files: ["**/*.php", "**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
    pattern: REDIS_URL
    except: not-the-app
    note: '\p reads REDIS_URL. If the app needs Redis and has none yet, run: ssh covey@PI add redis --for APP'
  - all: [reads-database-url]
    unless: [needs-short-scheme]
    note: '\p reads DATABASE_URL. If the app needs PostgreSQL and has none yet, run: ssh covey@PI add postgres --for APP'
  - all: [reads-database-url, needs-short-scheme]
    note: >-
      warning: the app seems to take DATABASE_URL only if it begins with postgres://.
      If it is to use PostgreSQL, run once: ssh covey@PI add postgres --for APP --scheme postgres
reads-database-url:
  - files: ["**/*.php", "**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
    pattern: DATABASE_URL
    except: not-the-app
# A link's URL begins with postgresql://. This app compares with the other name, and never with that one.
needs-short-scheme:
  - files: ["**/*.php", "**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
    pattern: '(case|[=!]=|[Ww]ith\(|HasPrefix\([^,]*,) *["'']postgres(:|://)?["'']'
    except: not-the-app
    unless:
      - files: ["**/*.php", "**/*.py", "**/*.js", "**/*.ts", "**/*.go", "**/*.rs"]
        pattern: '["'']postgresql["'':+]'
        except: not-the-app

# These apply if no recipe can tell what to run.
unclear:
  - files: [Dockerfile, Containerfile, compose.yaml, compose.yml, docker-compose.yaml, docker-compose.yml]
    note: |
      Covey builds no images, and does not read \p. You can:
        run the program without a container: put its command (CMD) into a Procfile, and its
          Debian packages into the app's settings (docs/languages.md)
        run a released program from its download (docs/building.md, docs/compose.md)
        run a published image on k3s (docs/k3s.md)
  - files: ["*/package.json", "*/requirements.txt", "*/pyproject.toml", "*/go.mod", "*/Cargo.toml", "*/composer.json"]
    note: 'If the app is in the folder \d, push that alone: git subtree push --prefix \d REMOTE main'
  - files: [manage.py]
    pattern: DJANGO_SETTINGS_MODULE
    unless: [{files: [requirements.txt, pyproject.toml, Pipfile, setup.py]}]
    refuse: '\p needs Django, but no file lists the app''s packages. Where the app works, run "pip freeze > requirements.txt", and commit that file'
  - files: ["*.php"]
    refuse: >-
      the app has no index.php. Give its first page that name. Or commit a Procfile with the line "php: .", which serves
      this whole folder, and open /\p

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

# Serves the folder that the build has linked to as .site.
site:
  value: ROOT=$PWD/.site /usr/sbin/apache2 -DFOREGROUND -f $CONFIG_DIR/apache.conf
  packages: apache2-bin, media-types
  build: |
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
