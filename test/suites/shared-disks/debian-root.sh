#!/bin/bash
# Builds build/shared-disks/: the kernel and the root disk of the machines in rig.ts. It has the clients and servers of NFS
# and iSCSI, QEMU and the fence agents. It has no systemd, whose boot takes minutes under emulation.
# It is rebuilt when this script changes.
set -euo pipefail

cd "$(dirname "$0")/../../.."
out=$PWD/build/shared-disks
packages=linux-image-amd64,tiny-initramfs,mount,kmod,procps,iproute2,socat,tini,libatomic1,qemu-system-x86,qemu-utils,nftables
packages+=,nfs-kernel-server,open-iscsi,tgt,fence-agents

if [ "$(id -u)" != 0 ]; then
    echo 'only root can run the tests of shared disks' >&2
    exit 1
fi
stamp=$(sha256sum <test/suites/shared-disks/debian-root.sh)
[ "$stamp" != "$(cat "$out/stamp" 2>/dev/null)" ] || exit 0

echo 'shared-disks: building a root of Debian 12, which takes a few minutes' >&2
rm -rf --one-file-system "$out"
mkdir -p "$out"
guest/debian/sources.sh bookworm "$out"
# In a mount namespace of its own, so that /proc and /dev do not stay mounted in the tree if the build is killed.
if ! unshare --mount mmdebstrap --mode=root --variant=apt --include="$packages" \
    --aptopt="$out/apt.conf" --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/locale/*' \
    --dpkgopt='path-exclude=/lib/modules/*/kernel/drivers/gpu/*' --dpkgopt='path-exclude=/lib/modules/*/kernel/sound/*' \
    --essential-hook='mkdir "$1/etc/tiny-initramfs"' \
    --essential-hook='printf "%s\n" AUTO_MODULES=no MICROCODE=no INCLUDE_MODULES=virtio_pci,virtio_blk,crc32c_generic,ext4 \
        >"$1/etc/tiny-initramfs/tiny-initramfs.conf"' \
    bookworm "$out/root" "$out/sources.list" >"$out/log" 2>&1; then
    tail -n 30 "$out/log" >&2
    exit 1
fi
rm -f "$out"/root/etc/{resolv.conf,apt/apt.conf.d/99mmdebstrap}
cp "$out"/root/{vmlinuz,initrd.img} "$out"
mkdir "$out/root/machine"
mke2fs -q -t ext4 -O ^has_journal -E lazy_itable_init=0 -d "$out/root" "$out/disk" 3G
rm -rf --one-file-system "$out/root"
echo "$stamp" >"$out/stamp"
