// The counters of a guest's I/O on Ceph and at paths. That I/O bypasses the daemon, so the guest's process is asked.

import type { DiskIo } from '../model/monitoring/disk-io.ts';
import { layeredImages, layersOf } from '../model/snapshots/chain.ts';
import { pathDisks, rbdDisks } from '../model/vm/vm.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm } from './local-vms.ts';

/** Null: the guest has such disks, and does not answer now. */
export async function directIo(
  { storage }: RunnerContext,
  entry: LocalVm | undefined,
): Promise<DiskIo[] | null> {
  const disks = (entry && storage.vm(entry.vm)?.spec.disks) ?? [];
  // At the end of a disk move the daemon still counts the former object, under the same name.
  const counted = entry?.disks?.io().map(({ disk }) => disk) ?? [];
  const names = [...rbdDisks(disks), ...pathDisks(disks)]
    .map(({ name }) => name)
    .filter((name) => !counted.includes(name));
  if (names.length === 0) return [];
  const all = await entry?.guest?.diskIo?.().catch(() => null);
  return all?.filter(({ disk }) => names.includes(disk)) ?? null;
}

/** The counters of the daemon's exports. The guest's process counts what goes to the layer of an image. */
export function servedIo({ storage }: RunnerContext, entry: LocalVm | undefined): DiskIo[] {
  const spec = entry && storage.vm(entry.vm)?.spec;
  const counted = spec ? layeredImages(spec).flatMap(({ name }) => layersOf(spec, name)) : [];
  return entry?.disks?.io().filter(({ disk }) => !counted.some(({ name }) => name === disk)) ?? [];
}
