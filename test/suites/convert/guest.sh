#!/bin/bash
# Turns the Debian test image into a guest as VMware leaves it: FOLDER/system.vmdk and FOLDER/data.vmdk. Its initramfs
# has only VMware's drivers, and its fstab names /dev/sdb. GRUB boots it with BIOS. With UEFI it needs a boot entry,
# because it has no fallback loader, like a Debian from the installer. Needs root.
#
# Usage: test/suites/convert/guest.sh FOLDER
set -euo pipefail
mkdir -p "$1"
out=$(realpath "$1")
image=$(realpath "$(dirname "$0")/../../../build/debian/debian.qcow2")
uuid=5d0c7a52-1b3e-4f68-8c21-9e4a6b7d3f10
root_offset=$((64 << 20))

unpack() {
    qemu-img convert -O raw "$image" old.raw
    mkdir root
    debugfs -R 'rdump / root' "old.raw?offset=$root_offset"
    mcopy -i old.raw@@1M ::EFI/BOOT/BOOTX64.EFI shimx64.efi
    mcopy -i old.raw@@1M ::EFI/BOOT/grubx64.efi .
}

in_guest() {
    unshare --mount --net sh -c 'mount -t proc proc root/proc && exec chroot root "$@"' - "$@"
}

# virt-v2v knows neither tiny-initramfs nor syslinux.
install_packages() {
    mkdir -p root/debs/partial root/etc/initramfs-tools/conf.d
    mknod -m 666 root/dev/null c 1 3
    apt-get -qq -o "Dir::State::status=$PWD/root/var/lib/dpkg/status" -o "Dir::Cache::archives=$PWD/root/debs" \
        -o Dir::Cache::pkgcache= install --download-only --no-install-recommends \
        initramfs-tools zstd grub2-common grub-pc-bin
    printf '%s\n' MODULES=list RESUME=none FSTYPE=ext4 COMPRESSLEVEL=1 >root/etc/initramfs-tools/conf.d/vmware
    printf '%s\n' vmw_pvscsi vmxnet3 sd_mod >root/etc/initramfs-tools/modules
    in_guest dpkg --purge --force-depends tiny-initramfs tiny-initramfs-core
    rm -f root/boot/initrd.img-*
    in_guest sh -c 'DEBIAN_FRONTEND=noninteractive dpkg --force-unsafe-io -i /debs/*.deb && rm -r /debs'
    in_guest update-initramfs -c -k "$kernel"
}

configure() {
    local options="console=ttyS0,115200 quiet mitigations=off cryptomgr.notests no_timer_check"
    mkdir -p root/boot/{efi,grub} root/data
    touch root/etc/cloud/cloud-init.disabled
    printf '%s\n' "UUID=$uuid / ext4 defaults 0 0" 'UUID=1234-ABCD /boot/efi vfat defaults 0 0' \
        '/dev/sdb /data ext4 defaults 0 0' >root/etc/fstab
    printf '%s\n' GRUB_TIMEOUT=0 GRUB_TERMINAL=console "GRUB_CMDLINE_LINUX=\"$options\"" >root/etc/default/grub
    printf '%s\n' "linux /boot/vmlinuz-$kernel root=UUID=$uuid ro $options" "initrd /boot/initrd.img-$kernel" boot \
        >root/boot/grub/grub.cfg
    cp -r root/usr/lib/grub/i386-pc root/boot/grub/
    in_guest grub-mkimage -O i386-pc -p '(hd0,gpt2)/boot/grub' biosdisk part_gpt ext2 >core.img
}

write_at() {
    dd of=system.raw bs=1M seek="$1" oflag=seek_bytes conv=notrunc,sparse status=none
}

make_disks() {
    truncate -s 1025M system.raw
    printf 'label: gpt\n1MiB,63MiB,U\n64MiB,960MiB,L\n' | sfdisk -q system.raw
    mkfs.vfat -i 1234ABCD -C esp $((63 * 1024))
    mmd -i esp ::EFI ::EFI/debian
    mcopy -i esp shimx64.efi grubx64.efi ::EFI/debian/
    printf '%s\n' "search.fs_uuid $uuid root" 'set prefix=($root)/boot/grub' 'configfile $prefix/grub.cfg' |
        mcopy -i esp - ::EFI/debian/grub.cfg
    write_at $((1 << 20)) <esp
    mke2fs -q -F -t ext4 -U "$uuid" -d root -E "offset=$root_offset,nodiscard" system.raw 960M
    # As grub-install does: the boot sector names the core's first sector, 34, and that names the second.
    head -c 440 root/boot/grub/i386-pc/boot.img | write_at 0
    write_at $((34 * 512)) <core.img
    printf '\x22' | write_at $((0x5c))
    printf '\x23' | write_at $((34 * 512 + 0x1f4))
    mkdir data
    echo 'from the second disk' >data/note
    mke2fs -q -t ext4 -d data data.raw 64M
    for disk in data system; do
        qemu-img convert -f raw -O vmdk "$disk.raw" "$disk.vmdk"
        mv "$disk.vmdk" "$out/"
    done
}

work=$(mktemp -d "$out/work.XXXXXX")
exec 3>&2 >"$work/log" 2>&1
trap '[ $? = 0 ] || tail -n 30 "$work/log" >&3; rm -rf --one-file-system "$work"' EXIT
cd "$work"
unpack
kernel=$(ls root/lib/modules)
install_packages
configure
make_disks
