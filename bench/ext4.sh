#!/usr/bin/env bash
# A journaled ext4 on a loop device, for a machine whose own file system has no journal. Needs root.
#   bench/ext4.sh make DIR GIB   writes the image DIR.img, and mounts it on DIR
#   bench/ext4.sh remove DIR
set -euo pipefail
action=${1:-} folder=$(realpath -m "${2:-.}")
image=$folder.img

case $action:$# in
  make:3)
    # All of it is written, or each first write would also change the outer file system's extents.
    dd if=/dev/zero of="$image" bs=16M count=$(($3 * 64)) oflag=direct conv=excl,fsync status=none
    mkdir -p "$folder"
    device=$(losetup --find --show --direct-io=on "$image")
    # A mounted device is detached when it is unmounted.
    trap 'losetup --detach "$device"' EXIT
    mkfs.ext4 -q -m 0 -E nodiscard,assume_storage_prezeroed=1 "$device"
    mount "$device" "$folder"
    ;;
  remove:2)
    [ -f "$image" ] || { echo "$image does not exist" >&2; exit 1; }
    if mountpoint -q "$folder"; then umount "$folder"; fi
    rm "$image"
    [ ! -d "$folder" ] || rmdir "$folder"
    ;;
  *)
    echo "usage: $0 make DIR GIB | remove DIR" >&2
    exit 2
    ;;
esac
