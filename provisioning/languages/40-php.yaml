name: PHP
detect:
  - {files: [composer.json, index.php, public/index.php, web/index.php]}
  - {files: [Procfile], pattern: '^(php:|web: *(vendor/bin/)?heroku-php-)'}
  - files: [public_html/index.php, www/index.php, htdocs/index.php, public/index.html, index.html, www/index.html, "*.php"]
    all: [scripts]
    unless: [node-start, node-build, {when: processes}]
unless: [declared-site, {when: front-end, all: [node-build]}]
scripts: [{files: ["**/*.php", "**/*.phtml"], except: not-the-app}]
dependencies: [{files: [composer.json, composer.lock], pattern: '"require" *: *[{]([^}]|[[:space:]])*"ext-(\1)"'}]
build:
  - - packages: >-
        apache2-bin, media-types, libapache2-mod-php, php-cli, php-curl, php-mbstring, php-mysql, php-pgsql,
        php-sqlite3, php-xml, php-zip
  - - {setting: install, value: '( \1 )', buildPackages: composer, inheritEnv: COMPOSER_*}
    # Without its list, Composer would replace the libraries that the app has chosen to commit.
    - files: [vendor/autoload.php]
      unless: [{files: [vendor/composer/installed.json]}]
      packages: php-gd
      note: the committed folder vendor is used as it is. To install from composer.lock, delete it
    - files: [composer.json]
      buildPackages: composer
      inheritEnv: COMPOSER_*
      # With a kept vendor it unpacks nothing, but runs the app's scripts and lists its classes again.
      value: |
        composer install --no-dev --no-interaction --optimize-autoloader
        cat >>"$TMPDIR/dependencies" <<END
        keep vendor composer.lock
        from composer.json composer.lock vendor patches *.patch *.zip
        copy vendor/autoload* vendor/composer vendor/bin composer.lock
        END
        ! grep -q '"type" *: *"path"' composer.json || echo 'from *' >>"$TMPDIR/dependencies"
    - {packages: php-gd} # such an app cannot ask for it
  - - {setting: build, value: '( \1 )'}

web:
  - files: [Procfile]
    pattern: '^web:.*heroku-php-nginx.* -[Cc] +([A-Za-z0-9_./-]+)'
    refuse: >-
      Procfile: \1 is for nginx and may close folders, but Covey runs PHP with Apache. Put its rules into .htaccess, and
      write "web: heroku-php-apache2 FOLDER"
  - files: [Procfile]
    pattern: '^web: *(vendor/bin/)?heroku-php-apache2( +-[A-Za-z] +[^ ]+)* +-C +([A-Za-z0-9_./-]+)( +-[A-Za-z] +[^ ]+)* *([A-Za-z0-9_./-]*) *$'
    value: ROOT=$PWD/\5 bash $CONFIG_DIR/apache.sh -f $CONFIG_DIR/apache.conf -c "Include $PWD/\3"
    spec: apache
  - files: [Procfile]
    pattern: '^(php:|web: *(vendor/bin/)?heroku-php-(apache2|nginx))( +-[A-Za-z] +[^ ]+)* *([A-Za-z0-9_./-]*) *$'
    value: ROOT=$PWD/\5 bash $CONFIG_DIR/apache.sh -f $CONFIG_DIR/apache.conf
    spec: apache
  - files: [public/index.php, web/index.php, index.php, public_html/index.php, www/index.php, htdocs/index.php]
    then: folder
  - {files: [public/index.html, index.html, www/index.html], all: [scripts], then: folder}
folder:
  value: ROOT=$PWD/\d bash $CONFIG_DIR/apache.sh -f $CONFIG_DIR/apache.conf
  spec: apache
  note: 'Apache serves the folder "\d". For another, run: ssh covey@PI settings APP set processes.php=FOLDER'

rules:
  - files: [artisan]
    unless: [{files: [Procfile], pattern: '^release'}]
    note: >-
      Laravel needs the variable APP_KEY, and its migrations:
      ssh covey@PI settings APP set "processes.release='php artisan migrate --force'"
  - {uses: amqp, packages: php-amqp}
  - {uses: apcu, packages: php-apcu}
  - {uses: bcmath, packages: php-bcmath}
  - {uses: bz2, packages: php-bz2}
  - {uses: gd, packages: php-gd}
  - {uses: gmp, packages: php-gmp}
  - {uses: imagick, packages: php-imagick}
  - {uses: intl, packages: php-intl}
  - {uses: ldap, packages: php-ldap}
  - {uses: memcached, packages: php-memcached}
  - {uses: mongodb, packages: php-mongodb}
  - {uses: redis, packages: php-redis}
  - {uses: soap, packages: php-soap}
  - {uses: tidy, packages: php-tidy}
  - {uses: yaml, packages: php-yaml}
  # Many apps name their extensions only in a README.
  - {files: ["**/*.php"], except: not-the-app, pattern: '\b(IntlDateFormatter|NumberFormatter|Collator|Transliterator)\b', packages: php-intl}
  - {files: ["**/*.php"], except: not-the-app, pattern: '\bimagecreate[a-z]*\(', packages: php-gd}
  - {files: ["**/*.php"], except: not-the-app, pattern: '\bbc(add|sub|mul|div)\(', packages: php-bcmath}
  - {files: ["**/*.php"], except: not-the-app, pattern: '\bgmp_[a-z]+\(', packages: php-gmp}
  # Jobs and workers run without Apache, and cannot write to Debian's folder for sessions.
  - build: mkdir -p .php && echo session.save_path=/tmp >.php/sessions.ini
    env: ["PHP_INI_SCAN_DIR=:${self:buildDir}/.php"]
  - files: [Procfile]
    pattern: '^web:.*heroku-php-.* (-[cFil] +[[:graph:]]+)'
    note: 'warning: Procfile: "\1" has no effect. Apache''s rules and php_value lines belong in .htaccess'
  - files: [.user.ini, public/.user.ini, web/.user.ini]
    note: 'warning: \p is not read. Write its settings as php_value lines in .htaccess'
path: [vendor/bin]
caches: [storage/framework/views, storage/framework/cache, bootstrap/cache, var/cache]

apache: |
  files:
    - path: apache.conf
      content: |
        ServerRoot /usr/lib/apache2
        LoadModule mpm_prefork_module modules/mod_mpm_prefork.so
        # An .htaccess may close a folder inside <IfModule>, so Debian's usual modules are loaded.
        LoadModule access_compat_module modules/mod_access_compat.so
        LoadModule alias_module modules/mod_alias.so
        LoadModule auth_basic_module modules/mod_auth_basic.so
        LoadModule authn_core_module modules/mod_authn_core.so
        LoadModule authn_file_module modules/mod_authn_file.so
        LoadModule authz_core_module modules/mod_authz_core.so
        LoadModule authz_host_module modules/mod_authz_host.so
        LoadModule authz_user_module modules/mod_authz_user.so
        LoadModule autoindex_module modules/mod_autoindex.so
        LoadModule deflate_module modules/mod_deflate.so
        LoadModule dir_module modules/mod_dir.so
        LoadModule env_module modules/mod_env.so
        LoadModule expires_module modules/mod_expires.so
        LoadModule filter_module modules/mod_filter.so
        LoadModule headers_module modules/mod_headers.so
        LoadModule mime_module modules/mod_mime.so
        LoadModule negotiation_module modules/mod_negotiation.so
        LoadModule rewrite_module modules/mod_rewrite.so
        LoadModule setenvif_module modules/mod_setenvif.so
        Include /etc/apache2/mods-available/php*.load
        Listen ${self:host}:${port:http}
        ServerName localhost
        DefaultRuntimeDir /tmp
        PidFile /tmp/apache.pid
        ErrorLog "|/bin/cat"
        MaxRequestWorkers 16
        TypesConfig /etc/mime.types
        Define DOCUMENT_ROOT ${ROOT}
        DocumentRoot ${ROOT}
        DirectoryIndex index.php index.html
        SetEnvIf X-Forwarded-Proto ^https$ HTTPS=on
        php_value session.save_path /tmp
        # Debian leaves old sessions to a cron job, which does not see this folder.
        php_value session.gc_probability 1
        php_value variables_order EGPCS
        php_value upload_max_filesize 64M
        php_value post_max_size 64M
        <Directory ${ROOT}>
          AllowOverride All
        </Directory>
        <FilesMatch "(?i)\.(php[0-9]?|phtml)$">
          SetHandler application/x-httpd-php
        </FilesMatch>
        Include ${self:configDir}/private.conf
        # Nor are settings, logs and source sent. A route of the app may have such a name.
        <FilesMatch "(?i)(\.(log|ini|conf|ya?ml|toml|lock|pem|key|inc|phps|phar|php[.~].*|twig|py|rb|go|pl|sh|rs|cs|java|cgi)|^(composer\.json|auth\.json|Procfile))(\.(gz|br|zst|bz2|xz|[0-9]+))*$">
          <If "-f %{REQUEST_FILENAME}">
            Include ${self:configDir}/deny.conf
          </If>
        </FilesMatch>
        <LocationMatch "/\.(?!well-known/)">
          Include ${self:configDir}/deny.conf
        </LocationMatch>
