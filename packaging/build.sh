#!/bin/bash
# Builds build/package/holdfast_VERSION_amd64.deb, and links holdfast.deb to it. Run it as `make package`, which first
# builds the program, the guest and the manual. It needs no root.
#
# The package mirrors the built checkout under /usr/lib/holdfast, so paths relative to the program keep working. This
# script lays out the files in `$tree`, and debhelper does the rest (packaging/debian).
#
#   NODE_DIR               An unpacked Node release to ship. Default: conda-forge's with micromamba, else the machine's.
#   DEB_VERSION            The package's version. Default: the program's, followed by the time of the last commit.
#   DEBFULLNAME, DEBEMAIL  The maintainer. Default: the last committer.
set -euo pipefail
umask 022

cd "$(dirname "$0")/.."
out=build/package
work=$PWD/$out/work
source=$work/source
tree=$source/tree
home=$tree/usr/lib/holdfast
doc=$tree/usr/share/doc/holdfast

fail() {
    echo "packaging/build.sh: $*" >&2
    exit 1
}

last_commit() {
    TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M%S --format="$1" 2>/dev/null ||
        fail 'this is no git checkout: set DEB_VERSION, DEBFULLNAME, DEBEMAIL and SOURCE_DATE_EPOCH'
}

# Kept between builds. Remove build/package to take conda-forge's newest Node 26.
fetch_runtime() {
    [ ! -d "$work/runtime" ] || return 0
    echo 'package: fetching Node 26'
    rm -rf "$work/conda" "$work/runtime" "$work/runtime.new"
    # OpenSSL has its prefix compiled in, and loads its configuration and modules from there.
    micromamba create --yes --quiet --prefix "$work/conda" --relocate-prefix /usr/lib/holdfast/node \
        --override-channels --channel conda-forge nodejs=26
    node packaging/runtime.ts "$work/conda" "$work/runtime.new"
    mv "$work/runtime.new" "$work/runtime"
    rm -rf "$work/conda"
}

add_runtime() {
    if [ -n "${NODE_DIR:-}" ]; then
        node packaging/runtime.ts "$NODE_DIR" "$home/node"
    elif command -v micromamba >/dev/null; then
        fetch_runtime
        cp -a "$work/runtime" "$home/node"
    else
        node packaging/runtime.ts "$(node -p 'path.resolve(process.execPath, "../..")')" "$home/node"
    fi
    mv "$home/node/licenses" "$doc/licenses"
}

add_program() {
    node scripts/bundle.mjs "$home"
    rm -r "$home/native" "$home/guest"
    node scripts/build-web.mjs "$home"
    cp -a --parents bin/{holdfast,package.json} dist/qemu/guard dist/process-guest/process-guest \
        build/guest/{vmlinuz,initrd,VERSION} "$home"
    sed -i '1s|^#!/usr/bin/env -S node|#!/usr/lib/holdfast/node/bin/node|' "$home/bin/holdfast"
    grep -q '^#!/usr/lib/holdfast/' "$home/bin/holdfast" || fail 'bin/holdfast has an unexpected first line'
    rm "$home"/dist/program/*.cache
    for code in "$home"/dist/program/code-*.js; do
        "$home/node/bin/node" --random-seed=1 "${code%/*}/${code##*/code-}" # its code cache, reproducibly
    done
    # koffi comes with its sources, build scripts, manual and a build for musl.
    find "$home/dist/program/node_modules" \( -name 'musl_*' -o -name doc -o -name vendor \) -prune -exec rm -r {} +
    find "$home/dist/program/node_modules" -type f -regextype egrep ! -regex '.*\.(c?js|json|node)' -delete
    find "$home/dist/program/node_modules" \( -name cnoke.cjs -o -name trampolines.cjs -o -type d -empty \) -delete
    node packaging/npm-licenses.ts "$doc/licenses"
}

add_manual() {
    cp -a README.md docs "$doc"
    rm -r "$doc/docs/internals"
    # Not below $doc, which an installation may leave out: the daemon serves the site.
    cp -r dist/manual "$home/dist"
    cp CHANGELOG.md "$doc/NEWS"
    cp CHANGELOG-ARCHIVE.md "$doc/NEWS.old"
    cp -a examples "$doc"
    cp scenarios/*/*.yaml "$doc/examples"
    node packaging/man-pages.ts "$tree/usr/share/man/man1"
}

# Also shows that the program runs on the runtime that it ships with.
add_completion() {
    local shell file
    for shell in bash:bash-completion/completions/holdfast zsh:zsh/vendor-completions/_holdfast \
        fish:fish/vendor_completions.d/holdfast.fish; do
        file=$tree/usr/share/${shell#*:}
        mkdir -p "${file%/*}"
        "$home/node/bin/node" "$home/bin/holdfast" completion "${shell%%:*}" >"$file"
    done
}

add_control_files() {
    cp -a packaging/debian "$source"
    sed -i "/^Source:/a Maintainer: $(sed 's/\\/&&/g' <<<"$maintainer")" "$source/debian/control"
    cat >"$source/debian/changelog" <<END
holdfast ($version) stable; urgency=medium

  * See /usr/share/doc/holdfast/NEWS.gz.

 -- $maintainer  $(date -uRd "@$SOURCE_DATE_EPOCH")
END
    # The sources of what is linked statically or copied: the guest's kernel and C library.
    local kernel glibc
    kernel=$(sed -n 's/^kernel: [^ ]* //p' build/guest/VERSION)
    glibc=$(dpkg-query -W -f '${source:Version}' libc6-dev:amd64)
    echo "holdfast:Built-Using=glibc (= $glibc), linux (= $kernel)" >"$source/debian/built-using"
}

[ "$(dpkg --print-architecture)" = amd64 ] || fail 'the package is built on amd64 only'
version=${DEB_VERSION:-$(node -p 'require("./package.json").version')+$(last_commit %cd)}
dpkg --validate-version "$version" || fail "DEB_VERSION is not a Debian version: $version"
name=${DEBFULLNAME:-$(last_commit %cn)}
address=${DEBEMAIL:-$(last_commit %ce)}
maintainer="$name <$address>"
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(last_commit %ct)}
export SOURCE_DATE_EPOCH

# One build at a time.
mkdir -p "$work"
exec 9<"$work"
flock 9

rm -rf "$source" "$work"/holdfast_*
mkdir -p "$home" "$doc"
add_runtime
add_program
add_manual
install -D -m 644 -t "$tree/usr/share/holdfast/monitoring" monitoring/*
install -D -m 644 -t "$tree/usr/share/holdfast" packaging/swtpm.apparmor
install -m 755 -t "$tree/usr/share/holdfast" examples/smartd/smartd-hook packaging/spare-bond-ports
install -D -m 644 packaging/networkd.conf "$tree/lib/systemd/system/systemd-networkd.service.d/holdfast-bonds.conf"
install -D -m 644 packaging/vhost.conf "$tree/lib/modprobe.d/holdfast-vhost.conf"
install -D -m 644 packaging/lldpd.conf "$tree/etc/lldpd.d/holdfast.conf"
install -D -m 644 packaging/needrestart.conf "$tree/etc/needrestart/conf.d/holdfast.conf"
add_completion
add_control_files
if ! (cd "$source" && env -u MAKEFLAGS dpkg-buildpackage --build=binary --no-sign --no-pre-clean) >"$work/log" 2>&1; then
    tail -n 30 "$work/log" >&2
    fail "dpkg-buildpackage failed; its output is in $work/log"
fi
file=$(basename "$work"/holdfast_*.deb)
rm -f $out/holdfast_*.deb
mv "$work/$file" $out
ln -sf "$file" $out/holdfast.deb
rm -rf "$source" "$work"/holdfast_*
echo "package: built $out/$file ($(du -h "$out/$file" | cut -f 1))"
