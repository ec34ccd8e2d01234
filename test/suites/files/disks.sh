#!/bin/sh
# Builds two disks in the folder $1: ext4 and NTFS in partitions, and XFS on LVM. On ext4 and XFS, the file `late` is
# only in the journal, as after a power cut.
set -eu
rm -rf "$1"
mkdir -p "$1"
cd "$1"
head -c 9000001 /dev/urandom >large
cat >fill.sh <<'END'
set -eu
mkdir -p /mnt/fs
fill() {
    mount "$1" /mnt/fs
    mkdir -p /mnt/fs/data/empty
    cp /sysroot/large /mnt/fs/data/large
    echo "$2" >/mnt/fs/data/Grüße.txt
}
add_late() {
    umount /mnt/fs
    mount "$1" /mnt/fs
    echo late >/mnt/fs/data/late
    sync /mnt/fs/data/late
}
fill LABEL=windows ntfs
umount /mnt/fs
fill /dev/vg/home xfs
add_late /dev/vg/home
xfs_io -x -c 'shutdown -f' /mnt/fs
umount /mnt/fs
mount -o ro,norecovery /dev/vg/home /mnt/fs
test ! -s /mnt/fs/data/late
umount /mnt/fs
fill LABEL=root ext4
(
    mkdir /mnt/fs/odd /mnt/fs/many
    for i in $(seq 1001 1600); do : >"/mnt/fs/many/$i"; done
    cd /mnt/fs/odd
    echo odd >"$(printf 'a\n!"\\\033[2J\377')"
    echo odd >'<img src=x>'
    echo odd >setuid
    chmod 6755 setuid
    ln setuid twin
    ln -s /data link
    mknod null c 1 3
    mkfifo pipe
)
add_late LABEL=root
END
LIBGUESTFS_BACKEND=direct LIBGUESTFS_BACKEND_SETTINGS=force_tcg LIBGUESTFS_CACHEDIR=$PWD guestfish --no-sync >/dev/null <<'END'
sparse disk0.raw 128M
sparse disk1.raw 400M
scratch 32M
run
part-init /dev/sda gpt
part-add /dev/sda p 2048 131071
part-add /dev/sda p 131072 -2048
mkfs ext4 /dev/sda1 label:root
mkfs ntfs /dev/sda2 label:windows
pvcreate /dev/sdb
vgcreate vg /dev/sdb
lvcreate home vg 320
mkfs xfs /dev/vg/home
mkfs ext2 /dev/sdc
mount /dev/sdc /
copy-in large fill.sh /
debug sh "sh -x /sysroot/fill.sh"
END
debugfs -R 'stat data/late' 'disk0.raw?offset=1048576' 2>&1 | grep -q 'not found'
rm -rf .guestfs-* fill.sh
touch built
