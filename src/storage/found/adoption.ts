// Adoption turns another store's drive into a new data device of this host. It only renames files. The device gets a new id,
// so no record counts on its votes or its replicas, and the original stays valid if this drive is a copy.

import { HoldfastError, isError } from '../../model/errors.ts';
import { type HostId, type StoreId, storeId } from '../../model/ids.ts';
import { identityFile } from '../../ports/device.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { scrubFile } from '../component/scrub/position.ts';
import { generationFile, readGeneration } from '../devices/generation.ts';
import { type DeviceIdentity, readIdentity, writeIdentity } from '../devices/identity.ts';
import { storeFolder } from '../devices/open.ts';
import { endNoteFile } from '../journal/end-note.ts';
import { peekSuperblock } from '../journal/superblock.ts';
import { folderOf, foundFolder } from './folders.ts';

/** The label of the former store while its files are being moved. */
const noteFile = `${foundFolder}/adopting`;
const smallFiles = [generationFile, scrubFile, endNoteFile(storeFolder), 'installation'];

export interface DriveContent {
  /** `remains`: the label is damaged or missing, or an adoption was interrupted. */
  readonly kind: 'dataDevice' | 'mainDevice' | 'remains';
  /** Each is null if the drive does not say. */
  readonly cluster: string | null;
  readonly host: HostId | null;
  readonly store: StoreId | null;
  readonly losses: number;
  /** Its host has refused it as an old copy. */
  readonly isRolledBack: boolean;
}

const isOfStore = (name: string): boolean =>
  name.startsWith('components/') || name.startsWith(`${storeFolder}/`);

/** What a store has left on the drive; null: nothing. */
export async function examineDrive(disk: LocalDisk): Promise<DriveContent | null> {
  const names = await disk.list('');
  const label = [noteFile, identityFile].find((name) => names.includes(name));
  const identity = label === undefined ? null : await readIdentity(disk, label).catch(ifDamaged);
  if (identity !== null) {
    const { cluster, host, device: store, losses } = identity;
    const isRolledBack = (await readGeneration(disk, store, 0)).refusal !== null;
    const kind = label === noteFile ? 'remains' : 'dataDevice';
    return { kind, cluster, host, store, losses, isRolledBack };
  }
  if (!names.some((name) => isOfStore(name) || name.startsWith(`${foundFolder}/`))) return null;
  const { host = null, store = null } = (await peekSuperblock(disk, storeFolder)) ?? {};
  const kind = store === null ? 'remains' : 'mainDevice';
  return { kind, cluster: null, host, store, losses: 0, isRolledBack: false };
}

function ifDamaged(error: unknown): null {
  if (isError(error, 'store-damaged')) return null;
  throw error;
}

/** Can be repeated after a crash. The label and the votes go first, so no daemon opens the former store without its replicas. */
export async function adoptDrive(
  disk: LocalDisk,
  former: DriveContent,
  { cluster, host, newId }: { cluster: string; host: HostId; newId: () => string },
): Promise<DeviceIdentity> {
  const store = former.store ?? storeId(newId());
  const folder = folderOf(store);
  const names = new Set(await disk.list(''));
  const files = [...names].filter(isOfStore).sort().reverse();
  const moved = [identityFile, ...files, ...smallFiles].filter((name) => names.has(name));
  const twice = moved.find((name) => names.has(folder + name));
  if (twice !== undefined) {
    throw new HoldfastError('conflict', `it has both ${twice} and ${folder}${twice}`, {
      hint: 'Put each copy of a drive into a directory of its own.',
    });
  }
  const { losses } = former;
  const label = { format: 1, cluster, host, losses } as const;
  await writeIdentity(disk, { ...label, host: former.host ?? host, device: store }, noteFile);
  for (const name of moved) await disk.rename(name, folder + name);
  await disk.remove(noteFile);
  // One more loss tells the next writer that writes which were not flushed may be gone.
  const identity = { ...label, device: storeId(newId()), losses: losses + 1 };
  await writeIdentity(disk, identity);
  return identity;
}
