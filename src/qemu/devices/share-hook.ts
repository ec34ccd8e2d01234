// The boot hook that makes a Debian guest a file share, and the program that it installs. docs/internals/file-shares.md
// has the reasons.

import { createHash } from 'node:crypto';
import { shareFailures, shareProgram, shareSerial } from '../../model/vm/share.ts';

const mountPoint = '/srv/share';
const stateFolder = '/var/lib/holdfast-share';
/** This much of a new disk must read as zeros. ext4 has the first copy of its superblock at 128 MiB. */
const emptyBytes = 129 * 2 ** 20;
const exit = (failure: keyof typeof shareFailures): string => `exit ${shareFailures[failure][0]}`;

/** Each round of the share's service check runs it, with the clients as arguments. It does only what is still to do. */
export const shareScript = `#!/bin/sh
PATH=/usr/sbin:/usr/bin:/sbin:/bin
# Runs begin and get the lock in any order, so each applies the clients of the highest version of the VM's definition.
lists=/run/holdfast-share.lists
mkdir -p $lists
for client in "$@"; do echo "${mountPoint}/files $client"; done >$lists/.$$ &&
  mv $lists/.$$ "$lists/\${VERSION:-0}" || { rm -f $lists/.$$; ${exit('exports')}; }
exec 9>/run/holdfast-share.lock
flock -w 25 9 || ${exit('busy')}
exec >/run/holdfast-share.log 2>&1
state=${stateFolder}
[ -e "$state/installed" ] || ${exit('packages')}
exports=/etc/exports.d/holdfast.exports
note() { : >"$state/$1" && sync -f "$state"; }

# Only a new disk is formatted: a file system that has ever been mounted may be damaged, but is not replaced.
is_new() {
  [ ! -e "$state/mounted" ] || return 1
  size=$(blockdev --getsize64 "$disk") || return
  blkid -p "$disk"
  [ $? = 2 ] || return
  [ -e "$state/formatting" ] || cmp -n $((size < ${emptyBytes} ? size : ${emptyBytes})) "$disk" /dev/zero
}

mount_disk() {
  if is_new; then
    note formatting || return
    mkfs.ext4 -qF -T default -m 0 -E assume_storage_prezeroed=1 "$disk" || return
  fi
  e2fsck -p "$disk" || [ $? = 1 ] || return
  note mounted && mkdir -p ${mountPoint} || return
  mount -t ext4 -o discard,nodev,nosuid,errors=remount-ro "$disk" ${mountPoint}
}

for older in $(ls -v $lists | head -n -1); do rm "$lists/$older"; done
wanted=$(cat "$lists/$(ls -v $lists | tail -n 1)") || ${exit('exports')}
if [ ! -e /run/holdfast-share.exports ] || [ "$wanted" != "$(cat /run/holdfast-share.exports)" ]; then
  is_changed=yes
  rm -f /run/holdfast-share.exports
  mkdir -p /etc/exports.d && echo "$wanted" >$exports || ${exit('exports')}
fi

if ! disk=$(findmnt -no SOURCE ${mountPoint}); then
  disk=$(lsblk -dnpro NAME,SERIAL | sed -n 's/ ${shareSerial}$//p')
  [ -b "$disk" ] || ${exit('disk')}
  mount_disk || ${exit('mount')}
fi
# Not sticky: with fs.protected_regular, a client's root could not open the files that it creates as nobody.
[ -d ${mountPoint}/files ] || { mkdir -m 777 ${mountPoint}/files && sync -f ${mountPoint}; } || ${exit('mount')}

if [ -n "$is_changed" ]; then
  exportfs -r || ${exit('exports')}
  echo "$wanted" >/run/holdfast-share.exports
fi
[ "$(systemctl is-active nfs-server nfs-mountd nfsdcld | uniq)" = active ] || systemctl start nfs-server
rpcinfo -T tcp -a 127.0.0.1.8.1 100003 4 || ${exit('server')}
# Many kernels still list a file system as rw after an error has stopped it. e2fsck resets the count.
! grep -qsxE '[1-9][0-9]*' "/sys/fs/ext4/\${disk##*/}/errors_count" || ${exit('readOnly')}
! grep -qxE 'ro|emergency_ro' "/proc/fs/ext4/\${disk##*/}/options" || ${exit('readOnly')}

size=$(blockdev --getsize64 "$disk")
[ "$size" != "$(cat /run/holdfast-share.size)" ] || exit 0
resize2fs "$disk" || ${exit('growth')}
echo "$size" >/run/holdfast-share.size
`;

/** Debian's `manage-gids` would replace the groups of a client's user by those that the server knows. */
const serverSettings = `[nfsd]
vers2=n
vers3=n
threads=16
lease-time=20
grace-time=30
[mountd]
manage-gids=n
`;

/** The server starts only when the program has mounted the disk. Clients reclaim their locks only from a server with the
 * same name, so that follows from the VM's UUID, which a rename keeps. */
const serverUnit = `[Unit]
ConditionPathIsMountPoint=${mountPoint}
StartLimitIntervalSec=0
[Service]
ExecStart=
ExecStart=/usr/bin/unshare --uts /bin/sh -c 'hostname "holdfast-$$(cat /sys/class/dmi/id/product_uuid)"; exec /usr/sbin/rpc.nfsd'
`;

const nfs3Units = 'rpcbind.socket rpcbind.service rpc-statd.service rpc-statd-notify.service';
const packages = 'nfs-kernel-server qemu-guest-agent';

/** It follows `cloud-config`, in which user data may name a mirror or a proxy. */
const installerUnit = `[Unit]
Description=Install the packages of a file share
After=cloud-config.service network-online.target
ConditionPathExists=!${stateFolder}/installed
StartLimitIntervalSec=0
[Service]
Environment=DEBIAN_FRONTEND=noninteractive
ExecStart=/bin/sh -ec 'dpkg --configure -a; \\
  [ "$$(dpkg-query -s ${packages} | grep -c "^Status: .* installed")" = 2 ] || \\
    { apt-get -qq update || true; apt-get install -qqy --no-install-recommends ${packages}; }; \\
  systemctl start qemu-guest-agent; sync; touch ${stateFolder}/installed; sync'
StandardOutput=journal+console
Restart=on-failure
RestartSec=30
`;

const files = {
  '/etc/nfs.conf.d/holdfast.conf': serverSettings,
  '/etc/systemd/system/nfs-server.service.d/holdfast.conf': serverUnit,
  '/etc/systemd/system/holdfast-share-packages.service': installerUnit,
  [shareProgram]: shareScript,
};

const writing = Object.entries(files)
  .map(([path, text]) => `put ${path} <<'END'\n${text}END`)
  .join('\n');
const digest = createHash('sha256').update(writing).digest('hex');

/** The files stay in the guest, and are replaced only when another release brings others. */
export const shareHook = `#!/bin/sh
set -e
put() {
  mkdir -p "$(dirname "$1")"
  cat >"$1.new"
  [ "$1" != ${shareProgram} ] || chmod 755 "$1.new"
  sync "$1.new"
  mv "$1.new" "$1"
}
mkdir -p ${stateFolder}
if ! grep -qsxF ${digest} ${stateFolder}/version; then
${writing}
systemctl mask --no-reload ${nfs3Units}
systemctl daemon-reload
systemctl stop --no-block ${nfs3Units} || true
sync
echo ${digest} >${stateFolder}/version
fi
systemctl start --no-block holdfast-share-packages
`;
