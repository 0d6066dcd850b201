name: static files
detect:
  - {files: [index.html, public/index.html, docs/index.html, dist/index.html, www/index.html, site/index.html]}
  - declared-site
unless: [{when: processes, unless: [declared-site]}]
build:
  - - {setting: build, value: '( \1 )'}
  - - value: find . -mindepth 1 -name '.*' ! -name .well-known -prune -exec rm -r {} +
web:
  - {when: front-end, files: [index.html, public/index.html], unless: [not-a-site], build: ln -s \d .site, then: front-end}
  - all: [declared-site]
    build: ln -s \1 .site
    note: every file in the folder "\1" is public, except dotfiles, databases, backups and the files for containers
    then: site
  - all: [not-a-site]
    refuse: >-
      it has an index.html, but also \p, so it may not be a static site. Commit a Procfile with the line "web: COMMAND"
      to run a program, or "static: FOLDER" to publish all files of a folder ("." is the top)
  - files: [public/index.html, dist/index.html, index.html, docs/index.html, www/index.html, site/index.html]
    build: ln -s \d .site
    note: it is served as a static site, so every file in the folder "\d" is public, except dotfiles, databases, backups and the files for containers
    then: site
not-a-site:
  - files: [Dockerfile, Containerfile, "*compose.y*ml", requirements.txt, pyproject.toml, Pipfile, Gemfile, deno.json, _config.yml]
  - except: libraries
    files: ["**/*.py", "**/*.php", "**/*.php[0-9]", "**/*.phtml", "**/*.rb", "**/*.pl", "**/*.cgi", "**/*.lua", "**/*.go",
            "**/*.rs", "**/*.c", "**/*.cpp", "**/*.java", "**/*.kt", "**/*.jsp", "**/*.cs", "**/*.asp", "**/*.aspx",
            "**/*.ex", "**/*.ts", "**/*.tsx", "**/*.jsx", "**/*.vue", "**/*.svelte", "**/*.sh", "**/*.ps1", "**/*.sql",
            "**/*.db", "**/*.sqlite*", "**/*.env", "**/*.pem", "**/*.key", "*/package.json"]
  - files: ["*.js", "*.mjs", "*.cjs", "api/*.js", "server/*.js", "backend/*.js", "src/*.js"]
    pattern: '(require\(|from )["''](node:[a-z]+|https?|express|fastify|koa|pg|mysql2?)["'']|(Deno|Bun)\.serve'
  - {files: ["**/.htaccess"], pattern: '^[[:space:]]*([Dd]eny|[Rr]equire|AuthType|Redirect[A-Za-z]* +40)|[[,]F[],]'}
libraries: ["*node_modules/**", "**/*.d.ts"]
rules:
  - {files: ["**/.htaccess"], note: 'warning: \p has no effect on a static site. To obey it, write "php: FOLDER" in a Procfile'}
