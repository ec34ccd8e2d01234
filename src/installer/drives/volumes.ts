// Erases the chosen drives, and makes the volumes of a host on them. Each drive gets the same four partitions: GRUB's code
// for BIOS, the EFI system partition, the root and the host's directory. On two drives the last three are md mirrors.

import { runTool } from '../../platform/tool.ts';
import { type Defer, feed, run, whenSettled } from '../tools.ts';
import type { Drive } from './drives.ts';

const MiB = 2 ** 20;
const espMiB = 512;
const maxRootMiB = 32 * 1024;
/** Lets a drive that is slightly smaller replace one of a mirror. */
const unusedMiB = 128;
const biosBootType = '21686148-6449-6E6F-744E-656564454649';

export const espPartition = 2;
export const encryptedName = 'holdfast';

/** The devices that have the file systems. */
export interface Volumes {
  readonly esp: string;
  readonly root: string;
  readonly store: string;
  /** The LUKS volume below `store`. */
  readonly encrypted: string | null;
}

async function partitionsOf({ path }: Drive): Promise<string[]> {
  const names = await run('lsblk', '--noheadings', '--raw', '--paths', '-o', 'NAME,TYPE', path);
  return names.split('\n').flatMap((line) => /^(\S+) part$/.exec(line)?.[1] ?? []);
}

export async function erase(drive: Drive): Promise<void> {
  await run('blockdev', '--setrw', drive.path);
  await whenSettled('wipefs', '--all', '--force', ...(await partitionsOf(drive)), drive.path);
}

async function partition(drive: Drive, usedMiB: number, type: string): Promise<string[]> {
  const rootMiB = Math.min(maxRootMiB, Math.floor(usedMiB / 2));
  const table = `label: gpt
    size=1MiB, type=${biosBootType}
    size=${espMiB}MiB, type=uefi
    size=${rootMiB}MiB, type=${type}
    size=${usedMiB - espMiB - rootMiB}MiB, type=${type}\n`;
  await erase(drive);
  // Not every drive can.
  await run('blkdiscard', '--force', drive.path).catch(() => undefined);
  await run('udevadm', 'settle');
  await feed(table, 'sfdisk', '--lock', '--wipe=always', '--wipe-partitions=always', drive.path);
  await run('udevadm', 'settle');
  const { partitiontable } = JSON.parse(await run('sfdisk', '--json', drive.path)) as {
    partitiontable: { partitions: { node: string }[] };
  };
  return partitiontable.partitions.map(({ node }) => node);
}

/** `defer` gets what releases the volumes. */
export async function createVolumes(
  drives: readonly Drive[],
  passphrase: string | null,
  defer: Defer,
): Promise<Volumes> {
  const smallestMiB = Math.floor(Math.min(...drives.map(({ sizeBytes }) => sizeBytes)) / MiB);
  const type = drives.length > 1 ? 'raid' : 'linux';
  const tables: string[][] = [];
  for (const drive of drives) tables.push(await partition(drive, smallestMiB - unusedMiB, type));
  const volume = async (number: number, name: string, ...options: string[]): Promise<string> => {
    const legs = tables.map((partitions) => partitions[number - 1] as string);
    if (legs.length === 1) return legs[0] as string;
    const array = `/dev/md/${name}`;
    // No file system reads a block that it has not written, so a new mirror needs no resync.
    const mirror = ['--level=1', `--raid-devices=${legs.length}`, '--assume-clean'];
    await run(
      'mdadm',
      '--create',
      array,
      '--run',
      '--homehost=any',
      ...mirror,
      ...options,
      ...legs,
    );
    defer(() => whenSettled('mdadm', '--stop', array));
    return array;
  };
  // With md's metadata at the end, the firmware sees a FAT on each drive, and GRUB's upgrades reach both. The host's
  // holdfast-sync-esp takes care of what the firmware writes to one of them.
  const esp = await volume(espPartition, 'esp', '--metadata=1.0', '--bitmap=none');
  const root = await volume(3, 'root', '--metadata=1.2', '--bitmap=internal');
  const last = await volume(4, 'holdfast', '--metadata=1.2', '--bitmap=internal');
  const store = passphrase === null ? last : await encrypt(last, passphrase, defer);
  await run('mkfs.vfat', '-F', '32', esp);
  await run('mkfs.ext4', '-q', '-F', '-E', 'nodiscard', root);
  await run('mkfs.ext4', '-q', '-F', '-E', 'nodiscard', store);
  return { esp, root, store, encrypted: passphrase === null ? null : last };
}

/** The TPM's key is not bound to PCR 7 yet, which may differ after a boot from the network or USB. The first boot binds
 * it, and so no key is ever on the plain root. */
async function encrypt(device: string, passphrase: string, defer: Defer): Promise<string> {
  const key = ['--batch-mode', '--key-file=-'];
  await feed(passphrase, 'cryptsetup', 'luksFormat', '--type=luks2', ...key, device);
  await runTool('systemd-cryptenroll', ['--tpm2-device=auto', '--tpm2-pcrs=', device], {
    env: { PASSWORD: passphrase },
    timeoutMs: 600_000,
  });
  await feed(passphrase, 'cryptsetup', 'open', ...key, device, encryptedName);
  defer(() => whenSettled('cryptsetup', 'close', encryptedName));
  return `/dev/mapper/${encryptedName}`;
}

export async function uuidOf(device: string): Promise<string> {
  return (await run('blkid', '--probe', '--match-tag=UUID', '--output=value', device)).trim();
}
