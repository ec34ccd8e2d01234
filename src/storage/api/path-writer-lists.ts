// Reads and changes the lists of writers of disks at paths, for the runner, the HA master and an admin's request.

import { isError } from '../../model/errors.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import { sameJson } from '../../model/json.ts';
import {
  endangeredBy,
  isSameWriter,
  type PathWriter,
  pathWritersKey,
  readPathWriters,
  unlockedDisks,
} from '../../model/storage/path-writers.ts';
import type { PathDisk } from '../../model/vm/path-disk.ts';
import { isPathDisk, runnerService, type VmSpec } from '../../model/vm/vm.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import { knownValue, knownValues, type StorageMetadata } from './metadata.ts';
import type { StorageCatalog } from './storage.ts';

const editAttempts = 5;
const editPauseMs = 50;

type Reader = Pick<StorageMetadata, 'getMetadata'>;

interface Editor {
  readonly storage: Reader & Pick<StorageMetadata, 'setMetadata'>;
  readonly clock: Clock;
}

export interface ListedWriter {
  readonly vm: VmId;
  readonly writer: PathWriter;
}

/** By the directory, which may lag. Just after this host has taken the VM's lock, no writer is missing. */
export function pathWritersOf(storage: Reader, vm: VmId): readonly PathWriter[] {
  return readPathWriters(knownValue(storage, runnerService, pathWritersKey, vm));
}

/** The writers for which a start needs a proof, each with only the disks that it endangers. */
export function unprovenOf(storage: Reader & Pick<StorageCatalog, 'vm'>, vm: VmId): PathWriter[] {
  return pathWritersOf(storage, vm).flatMap((writer) => {
    const disks = endangeredBy(writer, storage.vm(vm)?.spec ?? { disks: [] });
    return disks.length === 0 ? [] : { ...writer, disks: disks.map(({ name }) => name) };
  });
}

export function allPathWriters(storage: Reader): ListedWriter[] {
  return knownValues(storage, runnerService, pathWritersKey).flatMap(({ vm, value }) =>
    readPathWriters(value).map((writer) => ({ vm, writer })),
  );
}

/** A disk of the VM's guest on this host from which only that host's end would shut it out; null if it has none. */
export function diskWithoutLock(
  storage: Reader,
  vm: VmId,
  spec: VmSpec,
  host: HostId,
): PathDisk | null {
  if (!spec.disks.some(isPathDisk)) return null;
  const own = pathWritersOf(storage, vm).filter((writer) => writer.host === host);
  return own.flatMap((writer) => unlockedDisks(writer, spec))[0] ?? null;
}

/** A compare-and-swap, so that no host drops a writer that it has not seen. With `heldAtEpoch` it rejects unless the
 * lock is held at that epoch. An edit that changes nothing writes nothing. */
export async function editPathWriters(
  { storage, clock }: Editor,
  vm: VmId,
  edit: (writers: readonly PathWriter[]) => readonly PathWriter[],
  heldAtEpoch?: Epoch,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const expected = knownValue(storage, runnerService, pathWritersKey, vm);
    const writers = edit(readPathWriters(expected));
    if (sameJson(writers, readPathWriters(expected))) return;
    const value = writers.length === 0 ? null : writers;
    const condition = heldAtEpoch === undefined ? { expected } : { expected, heldAtEpoch };
    try {
      return await storage.setMetadata(vm, runnerService, pathWritersKey, value, condition);
    } catch (error) {
      if (!isError(error, 'conflict') || attempt === editAttempts) throw error;
      await pause(clock, editPauseMs);
    }
  }
}

/** The writer must have been read from the list before its host was known to be off. */
export function markOff(editor: Editor, { vm, writer }: ListedWriter): Promise<void> {
  return editPathWriters(editor, vm, (writers) =>
    writers.map((one) => (isSameWriter(one, writer) ? { ...one, isOff: true } : one)),
  );
}
