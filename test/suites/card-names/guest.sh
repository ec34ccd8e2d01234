#!/bin/bash
# Builds a Debian server as its installer sets one up: udev names the network cards, and /etc/network/interfaces gives
# each name a static address. Root logs in over SSH with the key beside the image. It needs root.
#
# Usage: test/suites/card-names/guest.sh RELEASE FOLDER
set -euo pipefail

release=$1
mkdir -p "$2"
out=$(realpath "$2")
cd "$(dirname "$0")/../../.."
work=$out/work
root=$work/root
rm -rf --one-file-system "$work" "$out"/key*
mkdir "$work"
trap '[ $? = 0 ] || tail -n 30 "$work/log" >&2; rm -rf --one-file-system "$work"' EXIT

install_packages() {
    guest/debian/sources.sh "$release" "$work"
    local unused=()
    for path in /usr/share/{man,locale,doc} '*/kernel/'{sound,drivers/{gpu,media,iio,infiniband,net/wireless}}; do
        unused+=("--dpkgopt=path-exclude=$path/*")
    done
    unshare --mount mmdebstrap --mode=root --variant=essential --aptopt="$work/apt.conf" \
        --include=linux-image-amd64,initramfs-tools,systemd-sysv,udev,ifupdown,openssh-server,zstd \
        --dpkgopt=force-unsafe-io "${unused[@]}" \
        --essential-hook='cd "$1" && mkdir -p etc/initramfs-tools/conf.d usr/share/initramfs-tools/modules.d &&
            echo MODULES=list >etc/initramfs-tools/conf.d/small &&
            printf "%s\n" ahci sd_mod virtio_pci virtio_blk virtio_scsi ext4 crc32c_generic >usr/share/initramfs-tools/modules.d/disks' \
        "$release" "$root" "$work/sources.list"
}

configure() {
    for card in ens192=192 ens224=224 ens18=18 enp6s18=68 enp1s0=10 enp7s0=70 eno5=5; do
        printf 'allow-hotplug %s\niface %s inet static\n  address 192.0.2.%s/24\n' "${card%=*}" "${card%=*}" "${card#*=}"
    done >"$root/etc/network/interfaces.d/cards"
    # All cards are on one segment. Each answers only for its own address.
    printf 'net.ipv4.conf.%s\n' all.arp_ignore=1 '*.rp_filter=0' >"$root/etc/sysctl.d/99-cards.conf"
    ssh-keygen -q -t ed25519 -N '' -C test -f "$out/key"
    install -D -m 600 "$out/key.pub" "$root/root/.ssh/authorized_keys"
    cp -r guest/debian/root/etc/systemd/system.conf.d "$root/etc/systemd"
    echo "$release" >"$root/etc/hostname"
    rm -f "$root/etc/resolv.conf" "$root/etc/apt/apt.conf.d/99mmdebstrap"
    chroot "$root" systemd-machine-id-setup
    touch -r "$root/usr" "$root/etc/.updated" "$root/var/.updated"
}

make_disk() {
    local boot=$work/boot raw=$work/raw
    mkfs.vfat -C "$boot" $((63 * 1024))
    mcopy -i "$boot" "$root"/boot/vmlinuz-* ::vmlinuz
    mcopy -i "$boot" "$root"/boot/initrd.img-* ::initrd
    printf 'DEFAULT debian\nLABEL debian\n LINUX /vmlinuz\n INITRD /initrd\n APPEND %s\n' \
        'root=LABEL=root rw console=ttyS0,115200 quiet mitigations=off cryptomgr.notests no_timer_check' |
        mcopy -i "$boot" - ::syslinux.cfg
    truncate -s 1G "$raw"
    printf 'label: dos\n2048,%d,c,*\n%d,,83\n' $((63 * 2048)) $((64 * 2048)) | sfdisk -q "$raw"
    dd if=/usr/lib/syslinux/mbr/mbr.bin of="$raw" bs=440 count=1 conv=notrunc status=none
    dd if="$boot" of="$raw" bs=1M seek=1 conv=notrunc,sparse status=none
    syslinux --offset $((1 << 20)) --install "$raw"
    mke2fs -q -F -t ext4 -L root -d "$root" -E "offset=$((64 << 20))" "$raw" 960M
    mv "$raw" "$out/disk.raw"
}

echo "building a guest with Debian $release" >&2
(install_packages; configure; make_disk) >"$work/log" 2>&1
