// Records an operator's decision to take a disk's unreadable blocks as one replica has them. The disk's writer carries it out
// within seconds (`audits.ts`).

import { scheduleService } from '../../model/backup/schedule.ts';
import { acceptancesKey } from '../../model/capture/tracks.ts';
import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import { components, type DiskRecord, isUnopenable } from '../../model/record.ts';
import { assertSupported } from '../directory/needs.ts';
import type { Records } from '../directory/records.ts';
import { withMetadata } from '../lock/record-edits.ts';

interface Accepted {
  readonly object: ObjectId;
  /** `VM/DISK`, for messages. */
  readonly name: string;
  /** The name of a damaged object of the same guest disk, such as a snapshot's layer. */
  readonly layer: string | undefined;
}

export async function acceptBlocks(
  records: Records,
  accepted: Accepted,
  host: HostId,
): Promise<void> {
  const accept = acceptance(accepted, host);
  // Accepted blocks are in no dirty bitmap. The count voids them all, so it grows first, but not for a refused request.
  const { vm } = await records.changeDisk(accepted.object, (current) => (accept(current), current));
  await records.changeNamespace(vm, (current) => {
    const count = Number(current.metadata[scheduleService]?.[acceptancesKey] ?? 0);
    return withMetadata(current, scheduleService, acceptancesKey, count + 1);
  });
  await records.changeDisk(accepted.object, accept);
}

function acceptance({ name, layer }: Accepted, host: HostId) {
  return (current: DiskRecord): DiskRecord => {
    assertSupported(current);
    if (current.unreadable === undefined) {
      const [vm, disk] = layer === name ? [] : (layer?.split('/') ?? []);
      const accept = action('POST /v1/vms/:vm/disks/:disk/accept', { vm, disk, body: { host } });
      const hint = disk === undefined ? '' : advise`A layer of its snapshots has: ${accept}.`;
      throw new HoldfastError('conflict', `${name} has no unreadable block`, { hint });
    }
    const inSync = components(current.blueprint).filter(({ id }) => current.inSync.includes(id));
    const hosts = [...new Set(inSync.map((one) => one.host))];
    const { retired = [], partials = [] } = current;
    const isRetired = [...retired, ...partials].some((one) => one.host === host);
    if (hosts.includes(host) || (isRetired && !isUnopenable(current)))
      return { ...current, acceptFrom: host };
    const recover = action('GET /v1/vms/:vm/survivors', { vm: current.vm });
    const orElse = isRetired ? advise` ${recover} reads the retired one on ${host}.` : '';
    throw new HoldfastError('conflict', `${name} has no in-sync replica on ${host}`, {
      hint: advise`Its in-sync replicas are on ${hosts.join(', ')}.${orElse}`,
    });
  };
}
