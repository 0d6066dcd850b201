# WordPress with MariaDB, at http://blog.local/. Open it right after the push: the first visitor
# chooses the administrator's password.
#
# The three workloads share the data folder of "wordpress" and talk through sockets in it. So the
# database needs no port and no password, and one backup holds both the posts and the uploads.
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: wordpress}
spec:
  # With nginx and php-fpm in the same list, Debian's wordpress does not pull in Apache.
  packages: [nginx, php-fpm, php, php-curl, php-mbstring, php-xml, php-zip, wordpress, wordpress-theme-twentytwentythree]
  command: [sh, "${file:php.sh}"]
  dependsOn: [wordpress-db]
  files:
    - {path: php.sh, source: php.sh}
    - {path: php-fpm.conf, source: php-fpm.conf}
    - {path: wp-config.php, source: wp-config.php}
    - {path: install.sh, source: install-wordpress.sh}
  lifecycle: {preStart: {exec: {command: [sh, "${file:install.sh}"]}}}
  readinessProbe: {exec: {command: [test, -S, "${self:home}/php.sock"]}}
  backup: {stop: true, beforeUpdate: true} # stops all three for a moment each night
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: wordpress-db}
spec:
  packages: [mariadb-server-core, mariadb-client-core]
  command: [mariadbd, "--defaults-file=${file:mariadb.cnf}"]
  dataFrom: wordpress
  files:
    - {path: mariadb.cnf, source: mariadb.cnf}
    - {path: init.sql, source: init.sql}
    - {path: install.sh, source: install-mariadb.sh}
  lifecycle: {preStart: {exec: {command: [sh, "${file:install.sh}"]}}}
  readinessProbe:
    exec: {command: [mariadb, --no-defaults, "--socket=${self:home}/mariadb.sock", --user=wordpress, --execute=DO 1, wordpress]}
    timeoutSeconds: 5
  terminationGracePeriodSeconds: 120
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: wordpress-web}
spec:
  packages: [nginx]
  command: [nginx, -e, stderr, -c, "${file:nginx.conf}"]
  dataFrom: wordpress
  dependsOn: [wordpress]
  ports: [{name: http, port: 8088}]
  files: [{path: nginx.conf, source: nginx.conf}]
  readinessProbe: {httpGet: {path: /wp-includes/images/blank.gif, port: http}}
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: wordpress}
spec:
  hosts: [blog.local]
  service: {name: wordpress-web}
