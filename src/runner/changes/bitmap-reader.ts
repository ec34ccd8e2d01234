// Reads a guest's dirty bitmaps into sets of clusters. The guest's process writes each bitmap to an export of this daemon.

import { bitmapOf, type Track } from '../../model/capture/tracks.ts';
import { HoldfastError, isError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { DirtyBitmaps } from '../../ports/capture/dirty-bitmaps.ts';
import type { RunnerContext } from '../context.ts';
import type { ChangeFiles } from './change-files.ts';
import type { DiskChanges } from './changes-format.ts';
import { ClusterSet } from './cluster-set.ts';

type Files = Pick<ChangeFiles, 'load'>;

export class BitmapReader {
  readonly #context: Pick<RunnerContext, 'nbd'>;
  readonly #bitmaps: DirtyBitmaps;
  readonly #newSocket: () => string;
  #isCancelled = false;

  constructor(context: Pick<RunnerContext, 'nbd'>, bitmaps: DirtyBitmaps, newSocket: () => string) {
    this.#context = context;
    this.#bitmaps = bitmaps;
    this.#newSocket = newSocket;
  }

  /** Makes the present reading fail soon, and all later ones. */
  cancel(): void {
    this.#isCancelled = true;
  }

  /** Adds the bitmap to each of the sets, which are of one disk. False: the disk does not have the bitmap. */
  async addTo(sets: readonly DiskChanges[], bitmap: string): Promise<boolean> {
    const [first] = sets;
    if (first === undefined) return true;
    const { disk, sizeBytes } = first;
    const [name, socket] = [`${disk}-changes`, this.#newSocket()];
    this.#assertWanted();
    const server = await this.#context.nbd.serve(
      { socket, exportName: name },
      {
        sizeBytes,
        write: async (offset, length) => {
          this.#assertWanted();
          for (const { clusters } of sets) clusters.add(offset, length);
        },
        read: async (_offset, length) => new Uint8Array(length),
        zeroBytes: async () => 0,
      },
    );
    try {
      await this.#bitmaps.send(disk, bitmap, { name, socket, sizeBytes });
      return true;
    } catch (error) {
      this.#assertWanted();
      if (isError(error, 'guest-failed')) return false;
      throw error;
    } finally {
      await server.close();
    }
  }

  /** All changes of these tracks so far. It leaves out each disk whose changes are not known. */
  async readTracks(files: Files, vm: VmId, tracks: readonly Track[]): Promise<DiskChanges[]> {
    const all: DiskChanges[] = [];
    // The tracks share their file, and each attempt to load it may wait for a silent device or host.
    const loads = new Map<string, ReturnType<Files['load']>>();
    const once: Files = {
      load: (_vm, file) =>
        loads.getOrInsertComputed(JSON.stringify(file), () => files.load(vm, file)),
    };
    for (const track of tracks) {
      for (const changes of await earlierChanges(once, vm, track)) {
        if (await this.addTo([changes], bitmapOf(track))) all.push(changes);
      }
    }
    return all;
  }

  #assertWanted(): void {
    if (this.#isCancelled) throw new HoldfastError('timeout', 'reading them takes too long');
  }
}

/** The changes that are in no guest's bitmap, for each of the track's disks for which they are known. */
export async function earlierChanges(
  files: Files,
  vm: VmId,
  { since, disks, file }: Track,
): Promise<DiskChanges[]> {
  if (file === undefined) {
    return Object.entries(disks).map(([disk, { sizeBytes }]) => {
      return { since, disk, sizeBytes, clusters: new ClusterSet(sizeBytes) };
    });
  }
  const stored = (await files.load(vm, file)) ?? [];
  return stored.filter(
    (one) => one.since === since && one.sizeBytes === disks[one.disk]?.sizeBytes,
  );
}
