#!/bin/bash
# Runs in the machine's root before its first boot: installs the package, and forms a cluster of three hosts. Here each
# command takes a second, and under emulation half a minute.
#
#   h1  the package's own service
#   h2  a copy of that service, without vhost-net and I/O workers
#   h3  a witness
#
# In the layout `shared` they share the machine's network. In `switched` each has a network namespace that
# /usr/local/sbin/switched-network makes, and h3 runs guests too. In `single` there is only h1, with the boot image
# `trunk` that /usr/local/sbin/trunk-guest builds, and udev announces drives.
# `devices` is like `shared`, with the boot image `devices` that /usr/local/sbin/device-guest builds. In `managed`, h2 is
# the container of /usr/local/sbin/managed-host. In `separate`, three machines boot copies of this root, and
# /usr/local/sbin/separate-host makes each of them one full host, with the package's own service. `two-nodes` is like
# `shared`, on a machine with two NUMA nodes, of which h2 has one; its guests are emulated, and boot /boot/fill.
# `drives` is like `shared`, but udev announces drives, and no daemon starts until it is enabled.
#
# Usage: install.sh ACCELERATOR LAYOUT
set -euo pipefail
accelerator=$1 layout=$2
[ "$layout" != two-nodes ] || accelerator=tcg
image=''
[ "$layout" != devices ] || image=devices builder=device-guest
[ "$layout" != single ] || image=trunk builder=trunk-guest
heartbeat=5s lease=60s suspect=40s fail=50s

configure() {
    local file=$1/config.yaml
    grep -q '^hypervisor:' "$file" || echo 'hypervisor:' >>"$file"
    sed -i -e "s/^hypervisor:/&\n  accelerator: $accelerator/" -e 's/append: console=/append: holdfast.interval_ms=4000 console=/' "$file"
    if [ -n "$image" ]; then
        local append='console=ttyS0 quiet panic=-1 no_timer_check mitigations=off cryptomgr.notests init_on_alloc=0'
        sed -i "s|^  images:|&\n    $image: {kernel: /vmlinuz, initrd: /boot/$builder.img, append: $append}|" "$file"
    fi
    cat >>"$file" <<END
timings:
  heartbeatInterval: $heartbeat
  leaseDuration: $lease
  safetyMargin: 5s
  suspectAfter: $suspect
  failAfter: $fail
  componentTimeout: 60s
  registerTimeout: 20s
  commitTimeout: 10s
  changeTimeout: 90s
  directorySync: 30s
  repairInterval: 20s
  resyncRetry: 5s
  bitmapClear: 60s
  guestSilentAfter: 10m
END
}

join() {
    local name=$1 dir=/var/lib/holdfast-$1
    holdfast host token | holdfast host join --token-file - --name "$name" --dir "$dir" "${@:2}"
    configure "$dir"
    # It stands for another machine, so it is still up while h1 shuts down.
    sed -e "s|/var/lib/holdfast/|$dir/|" -e 's/^Wants=.*/Before=holdfast.service/' \
        /lib/systemd/system/holdfast.service >"/etc/systemd/system/holdfast-$name.service"
}

addresses() {
    echo "--storage-address $subnet.$1 --ha-address ${ha_subnet:-$subnet}.$1"
}

# Moves a host to /var/lib/hosts, and gives it two data devices.
set_apart() {
    local name=$1 dir=$2 drive
    mkdir -p /var/lib/hosts /srv/drives
    for drive in a b; do
        mkdir /mnt/data-$drive
        holdfast host add-device /mnt/data-$drive --class large --skip-mount-check --config "$dir/config.yaml"
        mv /mnt/data-$drive "/srv/drives/$name-$drive"
    done
    # With one CPU, I/O workers would only add the time of their start.
    sed -i -e "s/holdfast-$name/holdfast/" -e '/^  workers:/d' -e '/^capacity:/d' -e 's/^storage:/&\n  workers: 0/' "$dir/config.yaml"
    echo "capacity: {cpus: 4}" >>"$dir/config.yaml"
    mv "$dir" "/var/lib/hosts/$name"
}

subnet=127.0.0 third=witness
if [ "$layout" = separate ]; then
    subnet=10.9.0 ha_subnet=10.9.1 third=full
    # The time limits of a qualification grow with the lease.
    heartbeat=3s lease=30s suspect=20s fail=25s
    for address in {$subnet,$ha_subnet}.{1,2,3}; do ip address add "$address" dev lo; done
    sed -i '/ eth0/!d' /etc/links
    sed -i "s|^ExecStart=bridge.*|ExecStart=/usr/local/sbin/separate-host $accelerator|" /etc/systemd/system/machine-setup.service
    accelerator=auto
    printf 'kernel.panic = 10\nkernel.panic_on_oops = 1\n' >/etc/sysctl.d/90-holdfast.conf
fi

if [ "$layout" = switched ]; then
    subnet=10.9.0 third=full
    for n in 1 2 3; do
        ip address add "$subnet.$n" dev lo
        unit=holdfast-h$n
        printf '[Service]\nNetworkNamespacePath=/run/netns/h%s\n' $n |
            install -D -m 644 /dev/stdin "/etc/systemd/system/${unit%-h1}.service.d/network.conf"
    done
    sed -i '/^ExecStart=bridge/a ExecStart=/usr/local/sbin/switched-network' /etc/systemd/system/machine-setup.service
fi

if [ "$layout" = managed ]; then
    subnet=10.9.0
    for n in 1 2 3; do ip address add "$subnet.$n" dev lo; done
    sed -i '/^ExecStart=bridge/a ExecStart=/usr/local/sbin/managed-host switch' /etc/systemd/system/machine-setup.service
fi

[ -z "$image" ] || "/usr/local/sbin/$builder"
if [ "$layout" = devices ]; then
    sed -i 's/^ExecStart=modprobe -a .*/& nvme xhci_pci usb_storage sd_mod/' /etc/systemd/system/machine-setup.service
fi

dpkg --install /tmp/holdfast.deb
holdfast cluster init --host h1 $(addresses 1)
units=(holdfast)
if [ "$layout" != single ]; then
    units+=(holdfast-h2 holdfast-h3)
    holdfast host run --config /var/lib/holdfast/config.yaml &
    timeout 300 sh -c 'until holdfast host list; do sleep 1; done'
    join h2 $(addresses 2)
    join h3 $(addresses 3) --kind $third
    kill $!
    wait
    echo "capacity: {cpus: 4}" >>/var/lib/holdfast-h2/config.yaml
    sed -i 's/^storage:/&\n  workers: 0/' /var/lib/holdfast-h2/config.yaml
fi
configure /var/lib/holdfast
echo "capacity: {cpus: 4}" >>/var/lib/holdfast/config.yaml

if [ "$layout" = separate ]; then
    units=(holdfast)
    # So that the main devices are equally fast, however busy the emulators are.
    printf '[Service]\nIOReadBandwidthMax=/dev/vda 30M\nIOWriteBandwidthMax=/dev/vda 30M\n' |
        install -D -m 644 /dev/stdin /etc/systemd/system/holdfast.service.d/bandwidth.conf
    set_apart h1 /var/lib/holdfast
    for name in h2 h3; do set_apart $name /var/lib/holdfast-$name; done
fi

if [ "$layout" = two-nodes ]; then
    printf '[Service]\nCPUAffinity=0\n' | install -D -m 644 /dev/stdin /etc/systemd/system/holdfast-h2.service.d/node.conf
    sed -i -e '/^  workers:/d' -e 's/^storage:/&\n  workers: 0/' -e 's|^  images:|&\n    fill: {kernel: /boot/fill}|' \
        /var/lib/holdfast{,-h2}/config.yaml
fi

# At their usual priority, three daemons on one slow CPU keep QEMU from starting in time.
for unit in "${units[@]}"; do
    printf '[Service]\nNice=-1\n' | install -D -m 644 /dev/stdin "/etc/systemd/system/$unit.service.d/nice.conf"
done

install -d -o nobody /srv/backups /mnt/backups
usermod --password '*' root
systemctl enable machine-setup "${units[@]}"
systemctl disable nfs-server nfs-client.target nfs-blkmap rpcbind.service rpcbind.socket
# These take long under emulation, above all udev's scan. machine-setup.service loads the drivers instead.
systemctl mask systemd-udev-trigger getty.target timers.target systemd-logind systemd-binfmt e2scrub_reap \
    systemd-update-utmp systemd-update-utmp-runlevel systemd-pstore modprobe@ lvm2-monitor lvm2-lvmpolld.socket \
    blk-availability dm-event.socket mdadm-shutdown iperf3
if [ "$layout" = drives ]; then
    systemctl disable "${units[@]}" holdfast-shutdown
    sed -i 's/^timings:/&\n  repairDelay: 2m/' /var/lib/holdfast{,-h2,-h3}/config.yaml
    sed -i -e '/^  workers:/d' -e 's/^storage:/&\n  workers: 0/' /var/lib/holdfast/config.yaml
    sed -i 's/^DefaultDeviceTimeoutSec=.*/DefaultDeviceTimeoutSec=90/' /etc/systemd/system.conf.d/timeouts.conf
fi
if [ "$layout" = single ] || [ "$layout" = drives ]; then
    systemctl unmask systemd-udev-trigger
    printf '[Service]\nExecStart=\nExecStart=udevadm trigger --action=add -s block -s tpm -s tpmrm\n' |
        install -D -m 644 /dev/stdin /etc/systemd/system/systemd-udev-trigger.service.d/few.conf
fi
touch -r /usr /etc/.updated /var/.updated # or the first boot rebuilds caches

if [ "$layout" = managed ]; then
    h2=/var/lib/machines/h2
    systemctl disable holdfast-h2
    mkdir -p $h2/usr $h2/var/lib $h2/var/log $h2/root
    cp -a /etc /bin /sbin /lib /lib64 $h2
    cp -a /var/run /var/.updated $h2/var
    cp --remove-destination /usr/lib/os-release $h2/etc # systemd-nspawn reads it before it mounts /usr
    mv /var/lib/holdfast-h2 $h2/var/lib
    rm $h2/etc/systemd/system/*.wants/*
    cp /etc/systemd/system/holdfast-h2.service $h2/etc/systemd/system/holdfast.service
    sed -i '/^Before=/d' $h2/etc/systemd/system/holdfast.service
    cp /etc/systemd/system/holdfast-h2.service.d/nice.conf $h2/etc/systemd/system/holdfast.service.d
    systemctl --root $h2 enable holdfast
    systemd-id128 new >$h2/etc/machine-id
    systemctl enable h2
fi
