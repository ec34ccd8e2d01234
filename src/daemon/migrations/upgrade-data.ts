// Takes the data of a stopped host to `oldestLevel`: seals its small files, and raises its floor and its level. Each step
// can be repeated, and the level file is written last. See docs/internals/protocols/feature-levels.md, "Older data".

import { join } from 'node:path';
import { HoldfastError, isError } from '../../model/errors.ts';
import { formatLevelFile, oldestLevel } from '../../model/feature-level.ts';
import { counted } from '../../model/text/counted.ts';
import { smallFile } from '../../platform/disk/durable-file.ts';
import { createLog } from '../../platform/log.ts';
import { clusterIdOf } from '../../platform/net/pki.ts';
import { createRandom } from '../../platform/random.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { vmsWithProcesses } from '../../qemu/processes.ts';
import { storeFolder } from '../../storage/devices/open.ts';
import { readEndNote } from '../../storage/journal/end-note.ts';
import { openSuperblock } from '../../storage/journal/superblock.ts';
import { type HostConfig, statePaths } from '../config.ts';
import { checkCredentialFiles } from '../files/credential-files.ts';
import { whileStopped } from '../files/host-files.ts';
import { openStateFiles } from '../files/state-files.ts';
import { floorInLevelFile, floorInStore, floorOfData } from './data-level.ts';
import { sealOldFiles } from './seals.ts';

export interface UpgradedData {
  readonly host: string;
  readonly formerLevel: number;
  readonly level: number;
}

/** `confirm` is called before the first change, and only if the data is old. Rejects with `conflict` while the host's
 * daemon or one of its guests runs. */
export function upgradeData(
  configFile: string,
  confirm: (upgrade: UpgradedData) => Promise<void> = async () => {},
): Promise<UpgradedData> {
  return whileStopped(configFile, async (config, disk) => {
    const { name: host, dataDir } = config;
    const formerLevel = await floorOfData(dataDir);
    const upgrade = { host, formerLevel, level: Math.max(formerLevel, oldestLevel) };
    if (formerLevel < oldestLevel) {
      await assertNoGuests(config);
      await confirm(upgrade);
    }
    const clusterId = clusterIdOf(await checkCredentialFiles(config, () => {}));
    const owner = { ...config, clusterId };
    await sealOldFiles(owner);
    // This also writes the copies that an interruption has left out.
    const files = await openStateFiles(owner);
    if (((await floorInLevelFile(dataDir)) ?? 0) >= oldestLevel) return upgrade;
    await raiseStoreFloor(config, disk);
    await files.level.write(formatLevelFile({ floor: upgrade.level, level: oldestLevel }));
    return upgrade;
  });
}

/** This release cannot take over the guests of an older one. */
async function assertNoGuests({ name, dataDir, runDir }: HostConfig): Promise<void> {
  const kept = await smallFile(statePaths(dataDir).runDir).read();
  for (const folder of new Set([runDir, kept ?? join(dataDir, 'run')])) {
    const vms = [...(await vmsWithProcesses(folder))];
    if (vms.length === 0) continue;
    const text = `${name} still has ${counted(vms.length, 'running guest')}: ${vms.join(', ')}`;
    throw new HoldfastError('conflict', text, {
      hint: 'Start the old daemon and stop these VMs. Or reboot the host, which is a power cut for them.',
    });
  }
}

/** A store that is missing or damaged stays so. The daemon gives it the floor of the level file. */
async function raiseStoreFloor({ name, dataDir }: HostConfig, disk: LocalDisk): Promise<void> {
  if ((await floorInStore(dataDir)) === null) return;
  const noted = (await readEndNote(disk, storeFolder)).flatMap((slot) => slot?.store ?? []);
  // The daemon reports a damaged copy of the superblock.
  const log = createLog({ host: name, level: 'error', file: null });
  const at = { disk, folder: storeFolder, host: name, random: createRandom(), log };
  await openSuperblock(at, noted).catch((error: unknown) => {
    if (!isError(error, 'store-damaged')) throw error;
  });
}
