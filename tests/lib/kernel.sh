# shellcheck shell=bash
# Debian's own kernel for virtual machines, downloaded once and not installed. Sourced by bash.

# kernel_unpack FOLDER PACKAGE [APT_OPTION...]: newer kernels have their files in two more packages.
kernel_unpack() {
    local cache=$1 package
    mkdir -p "$cache/root"
    for package in "$2" $(apt-cache "${@:3}" depends "$2" | grep -oP 'Depends: \Klinux-(binary|modules)-.*'); do
        echo "Downloading $package" >&2
        (cd "$cache" && apt-get "${@:3}" download "$package" >/dev/null && dpkg -x "$package"_*.deb root &&
            rm -f "$package"_*.deb) || die "$package cannot be downloaded or unpacked"
    done
    [[ -e $cache/root/lib ]] || ln -s usr/lib "$cache/root/lib"
    depmod -b "$cache/root" "$(ls "$cache/root/lib/modules")"
    touch "$cache/complete"
}

# kernel_fetch FOLDER: the newest kernel of this release, unpacked there.
kernel_fetch() {
    local package
    [[ ! -f $1/complete ]] || return 0
    package=$(apt-cache depends linux-image-amd64 | awk '/Depends:/ { print $2; exit }')
    [[ -n $package ]] || die "apt knows no linux-image-amd64: run apt-get update"
    kernel_unpack "$1" "$package"
}

# kernel_fetch_backport FOLDER MIRROR VERSION: the same for the last kernel of VERSION, such as 6.18, in Debian 13's
# backports, or for their newest once that is gone. This machine's sources and package lists stay as they are.
kernel_fetch_backport() {
    local own=$1/apt all package
    local apt=(-o "Dir::Etc::SourceList=$own/sources.list" -o Dir::Etc::SourceParts=/dev/null
        -o "Dir::State::Lists=$own/lists" -o "Dir::Cache=$own")
    [[ ! -f $1/complete ]] || return 0
    mkdir -p "$own/lists/partial"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $2 trixie-backports main" >"$own/sources.list"
    apt-get "${apt[@]}" -qq update --error-on=any || die "Debian's backports cannot be read (see above)"
    all=$(apt-cache "${apt[@]}" pkgnames linux-image- | grep -xE 'linux-image-[0-9.]+\+deb13-amd64' | sort -V) ||
        die "Debian's backports have no kernel"
    if ! package=$(grep -F "linux-image-$3." <<<"$all"); then
        echo "Debian's backports have no Linux $3, so their newest runs" >&2
        package=$all
    fi
    kernel_unpack "$1" "$(tail -n 1 <<<"$package")" "${apt[@]}"
}

# kernel_module_files FOLDER VERSION MODULE...: files of modules and what they need, in the order of
# loading.
kernel_module_files() {
    local cache=$1 version=$2 module
    shift 2
    for module in "$@"; do
        modprobe -d "$cache/root" -S "$version" --show-depends "$module" 2>/dev/null |
            awk '$1 == "insmod" { print $2 }'
    done | awk '!seen[$0]++'
}

# kernel_initrd FOLDER TREE MODULE...: packs TREE as TREE.gz, with standard input as its /init, and the
# modules in /modules, named in /order.
kernel_initrd() {
    local cache=$1 tree=$2 file
    cat >"$tree/init"
    chmod +x "$tree/init"
    mkdir -p "$tree/modules"
    kernel_module_files "$cache" "$(ls "$cache/root/lib/modules")" "${@:3}" | while read -r file; do
        xz -dcf "$file" >"$tree/modules/$(basename "$file" .xz)"
        basename "$file" .xz
    done >"$tree/order"
    (cd "$tree" && find . | cpio -o -H newc 2>/dev/null | gzip -1) >"$tree.gz"
}

# kernel_qemu FOLDER SPEED WORD...: sets the array qemu to the command of an emulated machine whose clock
# counts SPEED instructions a nanosecond, however slow the emulation is; WORDs are for its kernel.
# qemu counts one at most: a kernel that is told of a faster counter has more. Without random addresses
# and the string functions of SSE 4 there is less to translate and to emulate.
kernel_qemu() {
    # shellcheck disable=SC2034 # the caller's
    qemu=(qemu-system-x86_64 -accel tcg -icount "shift=0,sleep=on" -cpu "qemu64,+ssse3,+cx16,+popcnt" -smp 1
        -display none -serial stdio -monitor none -no-reboot -nic none -device virtio-rng-pci
        -kernel "$1"/root/boot/vmlinuz-* -append "console=ttyS0 quiet panic=-1 mitigations=off norandmaps \
init_on_alloc=0 tsc_early_khz=${2}000000 tsc=reliable ${*:3}")
}

# kernel_console FILE: keeps what a machine writes to its console there, and shows what is for people.
kernel_console() {
    sed -u 's/\r$//; s/\x1b\[[0-9;=?]*[A-Za-z]//g' | tee "$1" |
        grep --line-buffered -av -e '^vm-' -e SeaBIOS -e 'Booting from ROM' -e '^ *$'
}

# kernel_status FILE: the number of that console's line "vm-exit N"; nothing if it never came.
kernel_status() {
    sed -n 's/^vm-exit \([0-9]*\)$/\1/p' "$1" | tail -n 1
}
