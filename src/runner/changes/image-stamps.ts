// Lets tracks cover an RBD image while its VM is off. Other programs can write to an image without the VM's lock, so a track
// has the image's stamp, and counts only while that is unchanged. See docs/internals/protocols/changed-blocks.md.

import { mapValues } from 'es-toolkit/object';
import { type Track, withDisks } from '../../model/capture/tracks.ts';
import type { VmId } from '../../model/ids.ts';
import { rbdDisks } from '../../model/vm/vm.ts';
import { within } from '../../ports/clock.ts';
import type { RunnerContext } from '../context.ts';

type Context = Pick<RunnerContext, 'cephPools' | 'clock' | 'storage'>;

const stampTimeoutMs = 3000;

/** Null: the disk is no RBD image, its image has no stamp now, or Ceph does not answer. */
export async function stampOf(context: Context, vm: VmId, name: string): Promise<string | null> {
  const { cephPools, clock, storage } = context;
  const disk = rbdDisks(storage.vm(vm)?.spec.disks ?? []).find((one) => one.name === name);
  if (disk === undefined) return null;
  const read = async (): Promise<string | null> =>
    await cephPools.provider(disk.storage).stamp(disk.image);
  return await within(
    clock,
    stampTimeoutMs,
    read().catch(() => null),
  );
}

export const hasImages = (tracks: readonly Track[]): boolean => imageNames(tracks).length > 0;

/** Gives the tracks' images their present stamps. */
export async function stamped(
  context: Context,
  vm: VmId,
  tracks: readonly Track[],
): Promise<Track[]> {
  const stamps = await stampsOf(context, vm, tracks);
  return tracks.map((track) => {
    const disks = mapValues(track.disks, (disk, name) =>
      disk.stamp === undefined ? disk : { ...disk, stamp: stamps.get(name) ?? null },
    );
    return { ...track, disks };
  });
}

/** Leaves out the images that may have been written since they were stamped. */
export async function unwritten(
  context: Context,
  vm: VmId,
  tracks: readonly Track[],
): Promise<Track[]> {
  const stamps = await stampsOf(context, vm, tracks);
  return tracks.map((track) =>
    withDisks(
      track,
      (name, { stamp }) => stamp === undefined || (stamp !== null && stamp === stamps.get(name)),
    ),
  );
}

function imageNames(tracks: readonly Track[]): string[] {
  const all = tracks.flatMap(({ disks }) => Object.entries(disks));
  return [...new Set(all.filter(([, { stamp }]) => stamp !== undefined).map(([name]) => name))];
}

async function stampsOf(context: Context, vm: VmId, tracks: readonly Track[]) {
  const read = async (name: string) => [name, await stampOf(context, vm, name)] as const;
  return new Map(await Promise.all(imageNames(tracks).map(read)));
}
