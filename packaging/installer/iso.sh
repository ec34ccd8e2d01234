#!/bin/bash
# Builds the installer. Run it as `make iso`, which first builds the package. It needs root.
#
#   build/installer/holdfast-installer.iso  for a USB stick or a virtual CD-ROM
#   build/installer/pxe/                    for the TFTP and HTTP servers of PXE, with a link to that image
#
# The installer's root has three layers, of which it copies the first two to the drive: Debian (debian-root.sh), the
# package with host/, and live/.
set -euo pipefail
umask 022

cd "$(dirname "$0")/../.."
here=$PWD/packaging/installer
out=$PWD/build/installer
debian=$out/debian/root
work=$out/work
image=$work/image

if [ "$(id -u)" != 0 ]; then
    echo 'packaging/installer/iso.sh: only root can build the installer; run `sudo make iso`' >&2
    exit 1
fi
# Its mounts end with it, and only one build runs at a time.
if [ "${1:-}" != --unshared ]; then
    mkdir -p "$out"
    exec flock "$out" unshare --mount "$here/iso.sh" --unshared
fi

# Mounts a view of the Debian root at $work/NAME, whose changes go to $work/NAME.changes.
mount_layer() {
    root=$work/$1
    mkdir "$root" "$root.changes" "$root.work"
    mount -t overlay -o "lowerdir=$debian,upperdir=$root.changes,workdir=$root.work,metacopy=off" none "$root"
    mount -t proc none "$root/proc"
    mount -t tmpfs none "$root/tmp"
    mount -t tmpfs none "$root/run"
}

in_layer() {
    if ! env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive chroot "$root" "$@" >"$work/log" 2>&1; then
        tail -n 30 "$work/log" >&2
        exit 1
    fi
}

# The owner and the modes in a checkout depend on who has made it.
copy_files() {
    tar -C "$here/$1" -c --owner=0 --group=0 --mode=u=rwX,go=rX . | tar -C "$2" -x --no-overwrite-dir
}

pack() {
    mksquashfs "$1" "$image/holdfast/$2.squashfs" -comp zstd -Xcompression-level 6 -no-xattrs -quiet -no-progress
}

add_holdfast_layer() {
    mount_layer holdfast
    cp -L build/package/holdfast.deb "$root/tmp"
    in_layer dpkg --force-unsafe-io --install /tmp/holdfast.deb
    copy_files host "$root"
    in_layer ln -s /usr/share/holdfast/smartd-hook /etc/smartmontools/run.d/50holdfast
    in_layer systemctl enable holdfast-first-boot.service
    # Or each boot of the installer, and the first of a host, would rebuild caches.
    in_layer /usr/lib/systemd/systemd-update-done
    umount --recursive "$root"
    # The installer unpacks one layer over the other, which cannot delete a file.
    if find "$root.changes" -type c | grep .; then
        echo 'packaging/installer/iso.sh: the package has deleted these files of Debian' >&2
        exit 1
    fi
    pack "$root.changes" holdfast
}

add_live_layer() {
    local layer=$work/live name
    local own=$layer/usr/lib/holdfast-installer
    mkdir "$layer"
    copy_files live "$layer"
    for name in grub-pc grub-efi-amd64; do cp "$out/debian/debs/$name"_*.deb "$own/$name.deb"; done
    dpkg-deb --field build/package/holdfast.deb Version >"$own/version"
    for name in apparmor.service blk-availability.service lvm2-monitor.service mdmonitor.service timers.target \
        systemd-pstore.service systemd-resolved.service; do
        ln -s /dev/null "$layer/etc/systemd/system/$name"
    done
    mkdir "$layer/etc/systemd/system-generators"
    ln -s /dev/null "$layer/etc/systemd/system-generators/systemd-ssh-generator"
    pack "$layer" installer
}

# The initramfs of the installer's own boot. It takes long, and is kept with the Debian root.
build_initramfs() {
    local stamp package
    stamp=$(declare -f build_initramfs | cat - "$here"/live/etc/{initramfs-tools/hooks,udev/rules.d}/* | sha256sum)
    [ "$stamp" != "$(cat "$out/debian/initrd.stamp" 2>/dev/null)" ] || return 0
    mount_layer initramfs
    for package in "$out"/debian/debs/live-boot*.deb; do dpkg-deb --extract "$package" "$root"; done
    copy_files live "$root"
    rm -f "$root"/usr/share/initramfs-tools/{hooks/{mdadm,lvm2,btrfs,resume,*_microcode},scripts/*/{mdadm,btrfs,*efivarfs}}
    in_layer mkinitramfs -o /initrd.live "$(ls "$debian/usr/lib/modules")"
    mv "$root/initrd.live" "$out/debian/initrd.img"
    umount --recursive "$root"
    echo "$stamp" >"$out/debian/initrd.stamp"
}

# GRUB for BIOS, with all that the menu needs. Usage: bios_grub FORMAT PREFIX MODULES...
bios_grub() {
    chroot "$debian" grub-mkimage --format="$1" --prefix="$2" "${@:3}" normal linux test echo serial terminal
}

add_pxe_files() {
    local pxe=$work/pxe
    mkdir -p "$pxe/grub"
    cp "$image"/boot/{vmlinuz,initrd.img} "$pxe"
    cp "$debian/usr/lib/shim/shimx64.efi.signed" "$pxe/shimx64.efi"
    cp "$debian/usr/lib/grub/x86_64-efi-signed/grubnetx64.efi.signed" "$pxe/grubx64.efi"
    bios_grub i386-pc-pxe /grub pxe tftp http >"$pxe/grub.pxe"
    cat "$here/pxe.cfg" "$here/menu.cfg" >"$pxe/grub/grub.cfg"
}

write_image() {
    mkdir -p "$image/boot/grub" "$image/.disk" "$work/efi/EFI/BOOT"
    # Debian's signed GRUB finds its medium by this file.
    echo 'Holdfast installer' >"$image/.disk/info"
    cat "$here/medium.cfg" "$here/menu.cfg" >"$image/boot/grub/grub.cfg"
    bios_grub i386-pc-eltorito /boot/grub biosdisk iso9660 part_msdos fat search configfile >"$image/boot/grub/eltorito.img"
    cp "$debian/usr/lib/shim/shimx64.efi.signed" "$work/efi/EFI/BOOT/BOOTX64.EFI"
    cp "$debian/usr/lib/grub/x86_64-efi-signed/gcdx64.efi.signed" "$work/efi/EFI/BOOT/grubx64.efi"
    mkfs.vfat -C "$work/efi.img" 5120 >/dev/null
    mcopy -s -i "$work/efi.img" "$work/efi/EFI" ::
    mkfs.vfat -n HF-ANSWERS -C "$work/answers.img" 4096 >/dev/null
    xorriso -report_about warning -as mkisofs -quiet -r -V HOLDFAST_INSTALLER -o "$work/holdfast-installer.iso" \
        --grub2-mbr "$debian/usr/lib/grub/i386-pc/boot_hybrid.img" -partition_offset 16 --mbr-force-bootable \
        -append_partition 2 0xef "$work/efi.img" -append_partition 3 0x01 "$work/answers.img" \
        -b boot/grub/eltorito.img -no-emul-boot -boot-load-size 4 -boot-info-table --grub2-boot-info \
        -eltorito-alt-boot -e --interval:appended_partition_2:all:: -no-emul-boot "$image" 2>"$work/log" ||
        { cat "$work/log" >&2 && exit 1; }
}

"$here/debian-root.sh"
rm -rf --one-file-system "$work"
mkdir -p "$image/holdfast" "$image/boot"
ln "$out/debian/root.squashfs" "$image/holdfast/debian.squashfs"
add_holdfast_layer
add_live_layer
build_initramfs
cp "$debian"/boot/vmlinuz-* "$image/boot/vmlinuz"
cp "$out/debian/initrd.img" "$image/boot"
add_pxe_files
write_image
ln "$work/holdfast-installer.iso" "$work/pxe"
rm -rf "$out/pxe"
mv "$work/holdfast-installer.iso" "$work/pxe" "$out"
rm -rf --one-file-system "$work"
echo "iso: built build/installer/holdfast-installer.iso ($(du -h "$out/holdfast-installer.iso" | cut -f 1)) and build/installer/pxe"
