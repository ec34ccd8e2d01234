// Ceph clients that have a VM's image open, and that the VM's record does not list: another hypervisor, `rbd map`, or a
// backup tool. Ceph does not tell whether a watcher writes. So it stops a user's start, and never a failover.

import { aboutVm, HoldfastError } from '../../model/errors.ts';
import type { Emit } from '../../model/events.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { VmId } from '../../model/ids.ts';
import type { CephClient } from '../../model/storage/clients.ts';
import { keysOf } from '../../model/storage/image-metadata.ts';
import { within } from '../../ports/clock.ts';
import type { RunnerContext } from '../context.ts';
import { ownMetadata } from './image-ownership.ts';
import type { LockedVm, Watchers } from './image-writers.ts';

/** A failover waits no longer for what only decides about an event. */
const metadataTimeoutMs = 1000;

type WatchedImage = Watchers['images'][number];

/** The images with watchers that are not the VM's, and those watchers. `listed` are the clients of the VM's record. */
export async function foreignClients(
  { cephPools, clock }: Pick<RunnerContext, 'cephPools' | 'clock'>,
  vm: VmId,
  { images }: Watchers,
  listed: readonly CephClient[],
): Promise<WatchedImage[]> {
  const found = images.map(async (watched): Promise<WatchedImage> => {
    const unlisted = watched.addresses.filter((one) => !listed.some((it) => it.address === one));
    if (unlisted.length === 0) return { ...watched, addresses: [] };
    // A guest whose host could enter it in the image, and not in the record, never runs.
    const read = ownMetadata(cephPools.provider(watched.storage), watched.image).catch(() => null);
    const entered = keysOf((await within(clock, metadataTimeoutMs, read)) ?? {}, 'client');
    const isOwn = (address: string) => entered.some((it) => it.vm === vm && it.address === address);
    return { ...watched, addresses: unlisted.filter((address) => !isOwn(address)) };
  });
  return (await Promise.all(found)).filter(({ addresses }) => addresses.length > 0);
}

export function assertNoForeignClients(name: string, foreign: readonly WatchedImage[]): void {
  if (foreign.length === 0) return;
  const forced = action('POST /v1/vms/:vm/start', { vm: name, body: { force: true } });
  throw new HoldfastError('conflict', aboutVm(name, `its ${usersText(foreign)}`), {
    hint: advise`Two writers destroy a disk, so stop the other client first. Ceph lists one that was killed for 30 s more. If it only reads, run ${forced}.`,
    details: { kind: 'image-in-use' },
  });
}

export function reportForeignClients(
  emit: Emit,
  { vm, name }: LockedVm,
  foreign: readonly WatchedImage[],
): void {
  if (foreign.length === 0) return;
  const text = `VM ${name} starts although its ${usersText(foreign)}`;
  const clients = foreign.flatMap(({ addresses }) => addresses);
  emit('vm.imageShared', text, { vm, name }, { clients });
}

function usersText(foreign: readonly WatchedImage[]): string {
  const texts = foreign.map(
    ({ storage, image, addresses }) =>
      `image ${image} of storage ${storage} is in use by ${addresses.join(', ')}`,
  );
  return texts.join(', and its ');
}
