#!/bin/bash
# Lays out the files of the package covey-workloads-dev below PREFIX. CMake runs this.
#
#   stage.sh PREFIX ARCHIVE LIBDIR VERSION [SANITIZERS]
#
# Each program gets a folder in share/covey/source that builds by itself, and beside it a list of the
# Debian packages that the build needs. An owner copies such a folder.
set -euo pipefail

prefix=$1 archive=$2 libdir=$3 version=$4 sanitizers=${5:-}
sources=$prefix/share/covey/source
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

stage_library() {
    mkdir -p "$prefix"/{include/covey,share/covey/make,"$libdir"/pkgconfig}
    find proto/base agent/sys agent/http/server.h workloads/{lib,orders} -name '*.h' \
        ! -name '*_internal.h' ! -name '*_inside.h' -exec cp --parents -t "$prefix/include/covey" {} +
    cp "$archive" "$prefix/$libdir/"
    cp workloads/dev/rules.mk cmake/embed.cmake "$prefix/share/covey/make/"
    cat >"$prefix/$libdir/pkgconfig/covey-workloads.pc" <<PC
prefix=\${pcfiledir}/$(realpath --relative-to="$prefix/$libdir/pkgconfig" "$prefix")
rules=\${prefix}/share/covey/make/rules.mk

Name: covey-workloads
Description: HTTP, logs, metrics, AMQP, PostgreSQL and mail for programs that Covey runs
Version: $version
Requires: jansson libmicrohttpd
Cflags: -I\${prefix}/include/covey
Libs: -L\${prefix}/$libdir -lcovey-workloads -pthread -latomic -lm${sanitizers:+ -fsanitize=$sanitizers}
PC
}

# The folder above PREFIX is first in the PATH of the demo's builds, where no package is installed.
stage_pkg_config() {
    cat >"$prefix/../pkg-config" <<SCRIPT
#!/bin/sh
PKG_CONFIG_PATH=\${0%/*}/${prefix##*/}/$libdir/pkgconfig exec /usr/bin/pkg-config "\$@"
SCRIPT
    chmod 755 "$prefix/../pkg-config"
}

# program NAME "PACKAGE..." [LINE...]: the lines go into its Makefile.
program() {
    local folder=$sources/$1 own="^#include \"workloads/($1|smartbiz-api)/"
    mkdir -p "$folder"
    cp -r "workloads/$1/." "$folder"
    rm -f "$folder/CMakeLists.txt"
    find "$folder" -mindepth 2 -name '*.[ch]' -exec sed -i -E "s,$own,#include \"../," {} +
    sed -i -E "s,$own,#include \"," "$folder"/*.[ch]
    # shellcheck disable=SC2016,SC1003 # this is text for make
    printf '%s\n' "PROGRAM = $1" "${@:3}" '' \
        'include $(or $(shell pkg-config --print-errors --variable=rules covey-workloads), \' \
        '    $(error Install the package covey-workloads-dev: see docs/reference/building.md))' >"$folder/Makefile"
    echo "gcc make libc6-dev pkgconf ccache libjansson-dev libmicrohttpd-dev${2:+ $2}" >"$folder.packages"
}

# shellcheck disable=SC2016 # make expands these
stage_programs() {
    local name
    local schema=('HEADER = sql.h' 'EMBED_migration = migrations migrations/*.sql' 'EMBED_sql = strings sql/*.sql')
    local sheets='SOURCES = $(wildcard *.c sheets/*.c)'
    for name in metrics-app batch-job log-generator; do program "$name" ''; done
    for name in alert-sender notify-smtp; do program "$name" libcurl4-openssl-dev 'LIBRARIES = libcurl'; done
    for name in payment-service orderctl; do program "$name" librabbitmq-dev 'LIBRARIES = librabbitmq'; done
    for name in order-generator fulfillment-service; do
        program "$name" 'librabbitmq-dev libpq-dev' 'LIBRARIES = librabbitmq libpq'
    done
    program rest-api cmake 'EMBED_rest_api_openapi = bytes openapi.json'
    program smartbiz-ui 'cmake brotli' 'HEADER = files.h' 'EMBED_web = compressed web/*'
    program smartbiz-api 'cmake libpq-dev libexpat1-dev zlib1g-dev libxlsxwriter-dev libminizip-dev' \
        "$sheets" 'LIBRARIES = libpq expat zlib xlsxwriter' "${schema[@]}" \
        'EMBED_smartbiz_openapi = bytes openapi.json' 'EMBED_smartbiz_docs = bytes docs.html'

    mkdir "$sources/smartbiz-move-in"
    cp -r "$sources"/smartbiz-api/{sheets,migrations,sql,migrate.[ch],sql.h,limits.h} "$sources/smartbiz-move-in/"
    program smartbiz-move-in 'cmake libpq-dev libexpat1-dev zlib1g-dev' "$sheets" \
        'LIBRARIES = libpq expat zlib' "${schema[@]}"

    # It runs the notify-smtp that is beside it.
    program notification-service 'librabbitmq-dev libcurl4-openssl-dev' 'LIBRARIES = librabbitmq' '' \
        '.PHONY: notify-smtp' '$(PROGRAM): | notify-smtp' 'notify-smtp: ; $(MAKE) -C smtp && cp smtp/$@ .'
    mv "$sources/notify-smtp" "$sources/notification-service/smtp"
    rm "$sources/notify-smtp.packages"
}

rm -rf "$prefix"
stage_library
stage_pkg_config
stage_programs
chmod -R a-x,u=rwX,go=rX "$prefix" # whatever modes the source had
