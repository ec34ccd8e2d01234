// The counters of a guest's I/O on Ceph and at paths. That I/O bypasses the daemon, so the guest's process is asked.

import type { DiskIo } from '../model/monitoring/disk-io.ts';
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
