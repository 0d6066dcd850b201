name: PHP
detect:
  - {files: [composer.json, index.php, public/index.php, web/index.php]}
  - {files: [Procfile], pattern: '^web: *(vendor/bin/)?heroku-php-'}
build:
  - - {packages: "apache2-bin, media-types, libapache2-mod-php, php-cli, php-curl, php-mbstring, php-sqlite3, php-xml"}
  - - files: [composer.json]
      buildPackages: composer
      value: composer install --no-dev --no-interaction --optimize-autoloader
web:
  - files: [Procfile]
    pattern: '^(php:|web: *(vendor/bin/)?heroku-php-(apache2|nginx))( +-[A-Za-z] +[^ ]+)* *([A-Za-z0-9_./-]*) *$'
    value: ROOT=$PWD/\5 /usr/sbin/apache2 -DFOREGROUND -f $CONFIG_DIR/apache.conf
    spec: apache
  - files: [public/index.php, web/index.php, index.php]
    value: ROOT=$PWD/\d /usr/sbin/apache2 -DFOREGROUND -f $CONFIG_DIR/apache.conf
    spec: apache
path: [vendor/bin]
apache: |
  files:
    - path: apache.conf
      content: |
        ServerRoot /usr/lib/apache2
        LoadModule mpm_prefork_module modules/mod_mpm_prefork.so
        LoadModule authz_core_module modules/mod_authz_core.so
        LoadModule access_compat_module modules/mod_access_compat.so
        LoadModule dir_module modules/mod_dir.so
        LoadModule headers_module modules/mod_headers.so
        LoadModule mime_module modules/mod_mime.so
        LoadModule rewrite_module modules/mod_rewrite.so
        Include /etc/apache2/mods-available/php*.load
        Listen ${self:host}:${port:http}
        ServerName localhost
        DefaultRuntimeDir /tmp
        PidFile /tmp/apache.pid
        ErrorLog "|/bin/cat"
        MaxRequestWorkers 16
        TypesConfig /etc/mime.types
        DocumentRoot ${ROOT}
        DirectoryIndex index.php index.html
        php_value session.save_path /tmp
        <Directory ${ROOT}>
          AllowOverride All
        </Directory>
        <FilesMatch "\.php$">
          SetHandler application/x-httpd-php
        </FilesMatch>
        <LocationMatch "/\.(?!well-known/)">
          Require all denied
        </LocationMatch>
