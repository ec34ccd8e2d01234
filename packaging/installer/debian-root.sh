#!/bin/bash
# Builds what the installer takes from Debian 13, in build/installer/debian:
#
#   root/          the system that is installed, without Holdfast, and without anything that identifies a machine
#   root.squashfs  the same, packed
#   debs/          packages that only the installer's own boot needs, or only one kind of firmware
#
# It is rebuilt when this script or the list of packages changes. Remove the folder to take Debian's latest updates.
set -euo pipefail
umask 022

cd "$(dirname "$0")/../.."
out=$PWD/build/installer/debian

system='linux-image-amd64 initramfs-tools busybox systemd-sysv systemd-resolved libpam-systemd dbus udev kmod login
    procps tzdata netbase apparmor logrotate openssh-server chrony smartmontools iputils-ping lldpd'
drives='mdadm lvm2 dmsetup cryptsetup systemd-cryptsetup tpm2-tools e2fsprogs dosfstools xfsprogs mtools fdisk squashfs-tools'
boot='grub2-common grub-pc-bin grub-efi-amd64-bin grub-efi-amd64-signed shim-signed efibootmgr ucf'
tools='whiptail bash-completion curl ethtool less nano pciutils'
# For processors, network cards, drive controllers and the console. A host has no use for Wi-Fi or sound.
firmware='amd64-microcode intel-microcode firmware-linux-free firmware-misc-nonfree firmware-intel-misc firmware-bnx2
    firmware-bnx2x firmware-cavium firmware-myricom firmware-netxen firmware-qlogic firmware-realtek
    firmware-amd-graphics firmware-intel-graphics'
holdfast=$(sed -En 's/^(Depends|Recommends): //p' packaging/debian/control | sed -E 's/\$\{[^}]*\}|\([^)]*\)|,//g')
packages=$(printf '%s\n' $system $drives $boot $tools $firmware $holdfast | sort -u | paste -sd,)

stamp=$(echo "$packages" | cat - packaging/installer/debian-root.sh | sha256sum)
[ "$stamp" != "$(cat "$out/stamp" 2>/dev/null)" ] || exit 0

echo 'iso: building a root of Debian 13, which takes some minutes' >&2
rm -rf --one-file-system "$out"
mkdir -p "$out/debs"
guest/debian/sources.sh trixie "$out"
sed -i 's/ main$/ main non-free-firmware/' "$out/sources.list"
# Without RESUME, the initramfs would wait for the swap of the build machine.
# In a mount namespace of its own, so that /proc and /dev do not stay mounted in the tree if the build is killed.
if ! debs=$out/debs unshare --mount mmdebstrap --mode=root --variant=apt --include="$packages" \
    --aptopt="$out/apt.conf" --dpkgopt=force-unsafe-io \
    --essential-hook='mkdir -p "$1/etc/initramfs-tools/conf.d" && echo RESUME=none >"$1/etc/initramfs-tools/conf.d/resume"' \
    --customize-hook='cd "$debs" && APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -o APT::Sandbox::User=root download \
        live-boot live-boot-initramfs-tools grub-pc grub-efi-amd64' \
    trixie "$out/root" "$out/sources.list" >"$out/log" 2>&1; then
    tail -n 30 "$out/log" >&2
    exit 1
fi

cd "$out/root"
# What came from the build machine, and what each host must make for itself.
rm -f etc/{hostname,apt/sources.list,apt/sources.list.d/*,apt/apt.conf.d/99mmdebstrap,dpkg/dpkg.cfg.d/99mmdebstrap}
rm -f etc/ssh/ssh_host_* etc/nvme/host{id,nqn} var/lib/dbus/machine-id var/lib/systemd/{random-seed,credential.secret}
: >etc/machine-id
ln -sf ../run/systemd/resolve/stub-resolv.conf etc/resolv.conf
# squashfs has no ACLs, and says so for the journal's folder. systemd-tmpfiles sets them again at boot.
mksquashfs . ../root.squashfs -comp zstd -Xcompression-level 6 -quiet -no-progress 2>>"$out/log" ||
    { tail -n 5 "$out/log" >&2 && exit 1; }
echo "$stamp" >"$out/stamp"
