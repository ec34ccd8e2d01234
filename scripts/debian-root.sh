#!/bin/bash
# Runs a command in a copy of this checkout, inside a minimal Debian that has only git, make and Node. It needs root.
#
# Usage: scripts/debian-root.sh [--fresh] bookworm|bookworm-backports|trixie COMMAND...
#
# The root is kept in build/debian-root/, with all that the command has installed and built, until `--fresh` or
# `make clean`. bookworm-backports takes QEMU from there. This is no security boundary: the network is the machine's.
set -euo pipefail

cd "$(dirname "$0")/.."
is_fresh=
[ "${1:-}" != --fresh ] || { is_fresh=yes && shift; }
case ${1:-}:$# in
bookworm:1 | bookworm-backports:1 | trixie:1) false ;;
bookworm:* | bookworm-backports:* | trixie:*) true ;;
*) false ;;
esac || { echo 'usage: scripts/debian-root.sh [--fresh] bookworm|bookworm-backports|trixie COMMAND...' >&2 && exit 2; }
[ "$(id -u)" = 0 ] || { echo 'only root can make and enter a Debian root' >&2 && exit 1; }
name=$1
shift
release=${name%-*}
out=$PWD/build/debian-root/$name
root=$out/root

# The machine's Node if that is a self-contained build with its licence, which `make package` ships. Otherwise conda-forge's.
add_node() {
    # Not in /usr/local, where conda-forge's libraries would replace Debian's for every program.
    local home=$root/opt/node prefix license cache
    for node in node build/node26/bin/node; do
        [ $node = node ] || [ -x $node ] ||
            micromamba create --yes --quiet --prefix "$PWD/build/node26" --override-channels --channel conda-forge nodejs=26 || break
        prefix=$($node -p 'path.resolve(process.execPath, "../..")') || break
        [ -d "$prefix/lib/node_modules/npm" ] || continue
        rm -rf "$home"
        mkdir -p "$home/bin" "$home/lib/node_modules"
        cp -a "$prefix/lib/node_modules/npm" "$home/lib/node_modules"
        cp "$prefix/bin/node" "$home/bin"
        cache=$prefix
        if [ -d "$prefix/conda-meta" ]; then
            cp -a "$prefix"/lib/*.so* "$home/lib"
            cache=$($node -p 'require(process.argv[1]).extracted_package_dir' "$prefix"/conda-meta/nodejs-*.json)
        fi
        for license in "$prefix"/{share/doc/nodejs/{copyright,LICENSE},LICENSE} "$cache/info/licenses/LICENSE"; do
            [ ! -e "$license" ] || cp "$license" "$home/LICENSE"
        done
        [ -e "$home/LICENSE" ] || continue
        ln -sf /opt/node/bin/node "$root/usr/local/bin/node"
        ln -sf /opt/node/lib/node_modules/npm/bin/npm-cli.js "$root/usr/local/bin/npm"
        # Without /proc, the loader cannot find the libraries beside the program.
        ! chroot "$root" env LD_LIBRARY_PATH=/opt/node/lib /opt/node/bin/node --version >/dev/null 2>&1 || return 0
    done
    echo "$name needs a Node from nodejs.org on the PATH, or micromamba" >&2
    exit 1
}

make_root() {
    echo "making a root of Debian $name" >&2
    scripts/setup.sh debian
    rm -rf --one-file-system "$out"
    mkdir -p "$out"
    guest/debian/sources.sh "$release" "$out"
    local packages=git,make,ca-certificates,mount,libatomic1
    [ "$name" != bookworm-backports ] || sed -n "s/ $release main\$/ $name main/p" "$out/sources.list" | tee -a "$out/sources.list" >/dev/null
    # In a mount namespace of its own, so that /proc and /dev do not stay mounted in the tree if this is killed.
    unshare --mount mmdebstrap --mode=root --variant=apt --include="$packages" --aptopt="$out/apt.conf" \
        --dpkgopt=force-unsafe-io "$release" "$root" "$out/sources.list" >"$out/log" 2>&1 ||
        { tail -n 30 "$out/log" >&2 && exit 1; }
    [ "$name" != bookworm-backports ] ||
        printf 'Package: src:qemu src:seabios\nPin: release n=%s\nPin-Priority: 990\n' "$name" >"$root/etc/apt/preferences.d/qemu"
    add_node
    # No service starts in a root. The certificates are those that this machine needs to reach its package sources.
    printf '#!/bin/sh\nexit 101\n' | install -m 755 /dev/stdin "$root/usr/sbin/policy-rc.d"
    cp -a /usr/local/share/ca-certificates/. "$root/usr/local/share/ca-certificates" 2>/dev/null || true
    chroot "$root" update-ca-certificates >/dev/null 2>&1
    touch "$out/made"
}

# The files that git would commit, with their times, so that make rebuilds only what has changed.
copy_checkout() {
    local copy=$root/holdfast
    mkdir -p "$copy"
    find "$copy" -mindepth 1 -maxdepth 1 ! -name node_modules ! -name build ! -name dist -exec rm -rf {} +
    git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -cT - 2>/dev/null | tar -xC "$copy"
    git clone --quiet --bare . "$copy/.git"
    git -C "$copy" config core.bare false
    git -C "$copy" reset --quiet
}

[ -z "$is_fresh" ] && [ -f "$out/made" ] || make_root
copy_checkout
cp -L /etc/resolv.conf /etc/hosts "$root/etc"

# pivot_root, because the jail of guests cannot be set up below a chroot. The mounts end with the command.
enter='mount --bind "$0" "$0" && cd "$0" && for folder in dev proc sys; do mount --rbind "/$folder" $folder; done &&
    mount -t tmpfs run run && pivot_root . mnt && umount -l /mnt && cd /holdfast && exec "$@"'
exec env -u MAKEFLAGS -u MAKELEVEL -u NODE_OPTIONS -u TMPDIR HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin \
    unshare --mount sh -c "$enter" "$root" "$@"
