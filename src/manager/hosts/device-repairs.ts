// The repair as each device sees it: which of its replicas are being written, are being copied, or wait.

import { mainDeviceName } from '../../model/device.ts';
import { append } from '../../model/primitives/multimap.ts';
import { sum } from '../../model/primitives/totals.ts';
import { forEachOf, type Work } from '../../ports/slices.ts';
import type { DeviceRepair } from '../../schema/cluster/host-system.ts';
import type { ComponentView, ObjectView, Storage } from '../../storage/api/storage.ts';

const maxListed = 8;

type Role = DeviceRepair['disks'][number]['role'];
type Entry = { readonly disk: string; readonly role: Role; readonly resync: ObjectView['resync'] };

/** The first that applies to any of a disk's components on a device counts. */
const roles: readonly Role[] = ['incoming', 'outgoing', 'waiting'];

/** Returns the repair of a device; null if it has no part in any. */
export function* deviceRepairs(
  storage: Pick<Storage, 'vms' | 'storedObjects'>,
): Work<(host: string, device: string) => DeviceRepair | null> {
  const byDevice = new Map<string, Entry[]>();
  yield* forEachOf(storage.vms(), ({ vm, name }) => {
    for (const object of storage.storedObjects(vm)) {
      for (const [place, role] of rolesIn(object)) {
        const resync = role === 'waiting' ? null : object.resync;
        append(byDevice, place, { disk: `${name}/${object.name}`, role, resync });
      }
    }
  });
  return (host, device) => {
    const entries = byDevice.get(`${host} ${device}`);
    return entries === undefined ? null : summary(entries);
  };
}

/** By host and device. */
function rolesIn({ components, next }: ObjectView): Map<string, Role> {
  const all = [...components, ...next];
  const isCopied = all.some(({ state }) => state === 'resyncing');
  const roleOf = ({ state }: ComponentView): Role | null => {
    if (state === 'resyncing') return 'incoming';
    if (state === 'active') return isCopied ? 'outgoing' : null;
    return 'waiting';
  };
  const found = new Map<string, Role>();
  for (const role of roles.toReversed()) {
    for (const one of all.filter((component) => roleOf(component) === role)) {
      found.set(`${one.host} ${one.device ?? mainDeviceName}`, role);
    }
  }
  return found;
}

function summary(entries: readonly Entry[]): DeviceRepair {
  const count = (wanted: Role) => entries.filter(({ role }) => role === wanted).length;
  const disks = entries
    .map(({ disk, role, resync }) => ({
      disk,
      role,
      bytesDone: resync?.bytesDone ?? 0,
      bytesLeft: resync?.bytesLeft ?? 0,
    }))
    .sort((a, b) => roles.indexOf(a.role) - roles.indexOf(b.role) || (a.disk < b.disk ? -1 : 1));
  const seconds = entries.flatMap(({ resync }) => resync?.secondsLeft ?? []);
  return {
    incoming: count('incoming'),
    outgoing: count('outgoing'),
    waiting: count('waiting'),
    bytesDone: sum(disks.map(({ bytesDone }) => bytesDone)),
    bytesLeft: sum(disks.map(({ bytesLeft }) => bytesLeft)),
    secondsLeft: seconds.length === 0 ? null : Math.max(...seconds),
    disks: disks.slice(0, maxListed),
  };
}
