// Finds the feature level of a host's stored data, without locking or changing anything. A daemon opens only data from
// `oldestLevel` on. See docs/internals/protocols/feature-levels.md, "Older data".

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { oldestLevel, parseLevelFile } from '../../model/feature-level.ts';
import { copyOf, unseal } from '../../model/primitives/seal.ts';
import { storeFolder } from '../../storage/devices/open.ts';
import { decodeSuperblock, slots } from '../../storage/journal/superblock.ts';
import { type HostConfig, statePaths } from '../config.ts';

const bytesOf = (path: string): Promise<Buffer> => readFile(path).catch(() => Buffer.alloc(0));

function highest(floors: readonly (number | null)[]): number | null {
  const known = floors.filter((floor) => floor !== null);
  return known.length === 0 ? null : Math.max(...known);
}

/** Null if neither `level.json` nor its copy is intact. */
export async function floorInLevelFile(dataDir: string): Promise<number | null> {
  const { level } = statePaths(dataDir);
  const copies = await Promise.all([level, copyOf(level)].map(bytesOf));
  return highest(copies.map((bytes) => parseLevelFile(bytes.toString())?.floor ?? null));
}

/** Null if no copy of the superblock is intact. */
export async function floorInStore(dataDir: string): Promise<number | null> {
  const folder = join(statePaths(dataDir).store, storeFolder);
  const copies = await Promise.all(slots.map((slot) => bytesOf(join(folder, slot))));
  return highest(copies.map(decodeSuperblock).map((state) => state && (state.floor ?? 0)));
}

/** A host that has lost its disk starts with only a copy of another host's member list. Such data has no level of its
 * own, and is old only if that list has no seal. */
export async function floorOfData(dataDir: string): Promise<number> {
  const floor = (await floorInLevelFile(dataDir)) ?? (await floorInStore(dataDir));
  if (floor !== null) return floor;
  const members = await bytesOf(statePaths(dataDir).members);
  return unseal(members.toString(), '').kind === 'unsealed' ? 0 : oldestLevel;
}

/** Rejects with `upgrade-required` if the data needs `host upgrade-data`. */
export async function assertDataIsUpgraded({ dataDir, file }: HostConfig): Promise<void> {
  const floor = await floorOfData(dataDir);
  if (floor >= oldestLevel) return;
  const text = `The data in ${dataDir} is at feature level ${floor}, and this release needs level ${oldestLevel}`;
  throw new HoldfastError('upgrade-required', text, {
    hint: `Stop the VMs and the daemons of all hosts, and run \`holdfast host upgrade-data --config ${file}\` on each host. To keep the VMs running instead, install release 0.8.0 on all hosts and run \`holdfast cluster upgrade finish\` first.`,
  });
}
