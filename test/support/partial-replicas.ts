// Gives the disk of a `DiskWorld` a partial replica, as repair does in a cluster.

import { componentId, type HostId, storeId } from '../../src/model/ids.ts';
import { partialSuffix } from '../../src/storage/block/orphans.ts';
import { partialBytes } from '../../src/storage/mirror/partial/partial-copy.ts';
import type { DiskWorld } from './disk-world.ts';

/** Resolves when it is being filled, or could not be made. `baseHost` has its base. */
export async function addPartial(
  world: DiskWorld,
  host: HostId,
  baseHost: HostId,
  stripe = 0,
): Promise<void> {
  const { session, record } = world;
  const disk = session?.disk;
  const replicas = record.blueprint.mirrors.flatMap(({ stripes }) => stripes[stripe] ?? []);
  const base = replicas.find((one) => one.host === baseHost);
  if (!session || !disk || !base || !(await disk.baseForPartial(stripe, [base.id]))) return;
  const id = componentId(`disk.s${stripe}.${partialSuffix(disk.newSuffix())}`);
  const sizeBytes = partialBytes(base.sizeBytes);
  const request = { component: id, object: 'disk', sizeBytes, format: 2 };
  world.note(`add ${id} on ${host} for ${baseHost}`);
  await world.running.get(session.host)?.peer.ask(host, 'component.create', request, 1000);
  const store = storeId(host);
  await disk.addPartial({ id, host, store, sizeBytes, stripe, base: base.id, salt: id });
}
