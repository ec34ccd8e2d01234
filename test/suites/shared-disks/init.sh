#!/bin/bash
# The first process of a machine of rig.ts. It sets up both network cards, and then runs the scripts that arrive on the second.
# The kernel passes `name` and `number` in the environment.
set -eu
if [ "${1:-}" = script ]; then
    read -r -d '' script
    bash -ec "$script" 2>&1 </dev/null && status=0 || status=$?
    printf %4d $status
    exit
fi

export PATH=/machine/bin:/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8
mountpoint -q /proc || mount -t proc proc /proc
mountpoint -q /dev || mount -t devtmpfs dev /dev
mount -t sysfs sys /sys
mount -t tmpfs run /run
mkdir -p /run/lock /data
ln -sfn /proc/self/fd /dev/fd
mount /dev/vdc /data
hostname "$name" # NFS 4 tells its clients apart by it
printf "%032d\n" "$number" >/etc/machine-id
rm /usr/sbin/nft # the daemon's test of it takes half a minute
modprobe -a virtio_net virtio_rng
ip -batch - <<END
link set lo up
link set eth0 up
address add 10.9.0.$number/24 dev eth0
link set eth1 up
address add 10.9.1.$number/24 dev eth1
END
exec tini -- socat "TCP-LISTEN:23,bind=10.9.1.$number,fork" "EXEC:$0 script,nofork"
