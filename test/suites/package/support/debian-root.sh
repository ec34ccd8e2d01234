#!/bin/bash
# Builds build/package-root/RELEASE: a minimal Debian with systemd, a kernel, and what the package depends on and
# recommends. The tests install the package into copy-on-write views of it, which have no route to the archive.
# It is rebuilt when this script or the package's dependencies change.
#
# Usage: test/suites/package/support/debian-root.sh bookworm|trixie
set -euo pipefail

cd "$(dirname "$0")/../../../.."
release=$1
out=$PWD/build/package-root/$release
packages=systemd-sysv,dbus,man-db,linux-image-cloud-amd64,tiny-initramfs,udev,qemu-guest-agent,needrestart,apparmor
# A network for `holdfast network` to take over, and a neighbour for it to show.
packages+=,ifupdown,bridge-utils,lldpd
# What Ansible needs on a host.
[ "$release" != bookworm ] || packages+=,python3,openssh-server
recommends=ovmf,swtpm
[ "$release" = bookworm ] || recommends+=,python3-virt-firmware

if [ "$(id -u)" != 0 ]; then
    echo 'only root can run the package tests' >&2
    exit 1
fi
depends=$(sed -En 's/, \$\{.*//; s/^Depends: //p' packaging/debian/control),$recommends
stamp=$(echo "$depends" | cat - test/suites/package/support/debian-root.sh | sha256sum)
[ "$stamp" != "$(cat "$out/stamp" 2>/dev/null)" ] || exit 0

echo "package: building a root of Debian $release, which takes a minute or two" >&2
rm -rf --one-file-system "$out"
mkdir -p "$out"
guest/debian/sources.sh "$release" "$out"
# In a mount namespace of its own, so that /proc and /dev do not stay mounted in the tree if the build is killed.
if ! depends=$depends unshare --mount mmdebstrap --mode=root --variant=apt --include="$packages" \
    --aptopt="$out/apt.conf" --dpkgopt=force-unsafe-io \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
    --essential-hook='echo man-db man-db/auto-update boolean false | chroot "$1" debconf-set-selections' \
    --essential-hook='mkdir "$1/etc/tiny-initramfs"' \
    --essential-hook='printf "%s\n" AUTO_MODULES=no MICROCODE=no INCLUDE_MODULES=virtio_pci,virtio_blk \
        >"$1/etc/tiny-initramfs/tiny-initramfs.conf"' \
    --customize-hook='chroot "$1" apt-get satisfy --yes --no-install-recommends "$depends"' \
    "$release" "$out/root" "$out/sources.list" >"$out/log" 2>&1; then
    tail -n 30 "$out/log" >&2
    exit 1
fi
rm -f "$out"/root/etc/{resolv.conf,hostname,apt/apt.conf.d/99mmdebstrap,dpkg/dpkg.cfg.d/99mmdebstrap}
# The tests that need these start them.
rm -f "$out"/root/etc/systemd/system/multi-user.target.wants/{ssh,lldpd}.service
echo "$stamp" >"$out/stamp"
