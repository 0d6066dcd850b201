# shellcheck shell=bash
# A fresh Debian that systemd boots in a container, for tests of packages. Sourced by bash.

# machine_package FOLDER RELEASE: prints the package covey for this machine and that Debian.
machine_package() {
    compgen -G "$(realpath "$1")/covey_*~deb${2}u1_$(dpkg --print-architecture).deb" || {
        echo "$1 has no package for Debian $2: tests/run.sh package.build.$2 makes one" >&2
        return 1
    }
}

# machine_released RELEASE: prints the package covey of the previous release. RELEASE must be this
# machine's Debian. It is built once from the history, and kept outside of the checkout.
machine_released() {
    local root commit=36ec00ab source
    local folder=${XDG_CACHE_HOME:-~/.cache}/covey/packages-$commit-debian$1
    root=$(dirname "$(dirname "$(dirname "$(realpath "${BASH_SOURCE[0]}")")")")
    if ! compgen -G "$folder/covey_*.deb" >/dev/null; then
        source=$folder/source
        rm -rf "$source"
        mkdir -p "$source"
        git -C "$root" -c safe.directory='*' archive "$commit" | tar -x -C "$source" || {
            echo "release $commit is built from the history: run this in a full clone (git fetch --unshallow)" >&2
            return 1
        }
        # It only has to be upgraded, so it is not optimized.
        (cd "$source" && cmake --preset release -DBUILD_TESTING=OFF -DCMAKE_C_FLAGS_RELWITHDEBINFO=-O0 &&
            cmake --build --preset release &&
            provisioning/package.sh --compiled build/release --output "$folder") >"$folder/log" 2>&1 || {
            echo "release $commit cannot be built: see $folder/log" >&2
            return 1
        }
        rm -rf "$source"
    fi
    machine_package "$folder" "$1"
}

# machine_make RELEASE PACKAGE: prints the folder of a Debian without covey, but with all that it
# depends on or recommends, as the network would bring it.
machine_make() {
    local root folder archive code
    root=$(dirname "$(dirname "$(dirname "$(realpath "${BASH_SOURCE[0]}")")")")
    folder=$root/build/chroot/boot-$1
    case $1 in 12) code=bookworm ;; 13) code=trixie ;; *) return 2 ;; esac
    if [[ ! -e $folder ]]; then
        archive=$(apt-get indextargets --format "\$(ORIGIN) \$(SUITE) \$(REPO_URI)" 'Created-By: Packages' |
            awk '$1 == "Debian" && $2 !~ /-/ { print $3; exit }')
        mkdir -p "$(dirname "$folder")"
        rm -rf "$folder.new"
        mmdebstrap --quiet --variant=minbase --dpkgopt=force-unsafe-io --skip=cleanup/apt/lists \
            --include=systemd-sysv,dbus,openssh-server,python3,procps,sudo,cloud-init,libnss-mdns "$code" \
            "$folder.new" "deb $archive $code main" >&2
        # The service that a test binds into it.
        mkdir -p "$folder.new/etc/systemd/system/multi-user.target.wants"
        ln -s ../check.service "$folder.new/etc/systemd/system/multi-user.target.wants/"
        mv "$folder.new" "$folder"
    fi
    cp /etc/resolv.conf "$folder/etc/"
    DEBIAN_FRONTEND=noninteractive chroot "$folder" apt-get satisfy -qq -y -o Dpkg::Use-Pty=0 \
        --no-install-recommends needrestart unattended-upgrades "$(dpkg-deb -f "$2" Depends)" \
        "$(dpkg-deb -f "$2" Recommends)" "$(dpkg-deb -f "${2/covey_/covey-workloads_}" Depends)" >/dev/null 2>&1
    echo "$folder"
}

# machine_boot FOLDER SECONDS OPTION...: until it is switched off; what it wrote is gone then, but for
# what was bound into it.
machine_boot() {
    local copy status=133
    copy=$(mktemp -d /var/tmp/covey-boot.XXXXXX)
    cp -a "$1/." "$copy"
    while ((status == 133)); do # it asks to be started again
        status=0
        timeout "$2" systemd-nspawn --quiet --register=no --keep-unit --capability=all \
            --directory="$copy" "${@:3}" --boot </dev/null || status=$?
    done
    rm -rf "$copy"
    return "$status"
}
