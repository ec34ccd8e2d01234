// Shell scripts in a seed's vendor data, which make a Linux guest follow changes of its VM. cloud-init runs them at every
// boot, before its modules. See "cloud-init seed" in docs/internals/guest-hardware.md.

import { createHash } from 'node:crypto';
import { quote } from 'shlex';
import type { CloudInit } from '../../model/vm/cloud-init.ts';
import { swapLabel } from '../../model/vm/swap.ts';

/** cloud-init installs keys once per instance, deletes the host keys when it does, and never removes a key. Only the
 * guest can tell whether its host keys are its own or those of its image. `firstId`: the VM's first instance id. */
export function keysHook(firstId: string, { sshKeys = [], removedKeys = [] }: CloudInit): string {
  const digest = createHash('sha256').update(sshKeys.join('\n')).digest('hex');
  // A clone may have been given a key that its source has lost.
  const gone = removedKeys.filter((suffix) => !sshKeys.some((key) => key.includes(suffix)));
  const removed = gone.map(quote).join(' ');
  return `#!/bin/sh
cd /var/lib/cloud || exit
id=${quote(firstId)}
for mark in "instances/$id/sem/config_ssh" "instances/$id"-r*/sem/config_ssh; do
  [ ! -e "$mark" ] || touch "data/$id.host-keys"
done
[ ! -e "data/$id.host-keys" ] || echo 'ssh_deletekeys: false' >>/run/cloud-init/cloud.cfg
grep -qsxF ${digest} data/holdfast-keys || rm -f instance/sem/config_ssh
for key in ${removed}; do
  grep -qsxF "$key" data/holdfast-keys && continue
  for file in /root/.ssh/authorized_keys /home/*/.ssh/authorized_keys; do
    [ -f "$file" ] && grep -qF "$key" "$file" && sed -i "\\,$key,d" "$file"
  done
done
sync
printf '%s\\n' ${digest} ${removed} >data/holdfast-keys
`;
}

/** Some distributions leave added vCPUs and memory offline. Some may have been added during the boot. */
export const onlineHook = `#!/bin/sh
mkdir -p /run/udev/rules.d
cat >/run/udev/rules.d/80-holdfast-online.rules <<'END'
SUBSYSTEM=="cpu", ACTION=="add", ATTR{online}=="0", ATTR{online}="1"
SUBSYSTEM=="memory", ACTION=="add", ATTR{state}=="offline", ATTR{state}="online"
END
udevadm control --reload
udevadm trigger --action=add --subsystem-match=cpu --subsystem-match=memory --attr-match=online=0
`;

/** Unlike cloud-init's `mounts`, user data does not replace it, and it leaves no line in `fstab` for a later boot to wait for. */
export const swapHook = `#!/bin/sh
swapon LABEL=${swapLabel} 2>/dev/null && exit
udevadm settle --timeout=5
swapon LABEL=${swapLabel} || true
`;
