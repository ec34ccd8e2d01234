// The copy-before-write filters of a simulated guest, and the scratch files behind their targets.

import { HoldfastError } from '../../../model/errors.ts';
import { type CopyBeforeWrite, clusterBytes } from '../../../ports/capture/copy-before-write.ts';
import { captureBitmap } from '../../../ports/capture/dirty-bitmaps.ts';
import type { ScratchFiles } from '../../../ports/capture/scratch-files.ts';
import { pause } from '../../../ports/clock.ts';
import type { ServedObject } from '../../../ports/hypervisor/disk-layers.ts';
import { blockBytes } from '../guest/disk-truth.ts';
import { assertRunning, type GuestInside } from '../guest/inside.ts';
import { numberOf } from '../guest/program.ts';
import type { Process } from '../process.ts';
import type { VirtualBitmaps } from './bitmaps.ts';
import { type Connection, connectOnce, deliveredTo, readBlock } from './connection.ts';

interface Filter {
  readonly target: Connection;
  /** The offsets of the clusters that the guest has written. */
  readonly dirty: Set<number>;
}

const commandMs = 2;

export class VirtualFilters {
  readonly #with: GuestInside;
  /** By the number of the disk; null when all is settled. */
  #filters: Map<number, Filter> | null = null;

  readonly #bitmaps: VirtualBitmaps;

  constructor(inside: GuestInside, bitmaps: VirtualBitmaps) {
    this.#bitmaps = bitmaps;
    this.#with = inside;
  }

  seenBy(daemon: Process): CopyBeforeWrite {
    const { time, streams, truth, process, guest } = this.#with;
    const call = async (work: () => void | Promise<void>): Promise<void> => {
      await pause(daemon, commandMs);
      assertRunning(guest);
      await deliveredTo(daemon, Promise.resolve(work()));
    };
    const connect = ({ socket, name }: ServedObject) => connectOnce(streams, socket, name);
    const isUnsettled = () => this.#filters !== null;
    return {
      get isUnsettled() {
        return isUnsettled();
      },
      prepare: (targets) =>
        call(async () => {
          const filters = new Map<number, Filter>();
          this.#filters = filters;
          for (const [disk, target] of Object.entries(targets)) {
            filters.set(numberOf(disk), { target: await connect(target), dirty: new Set() });
          }
        }),
      insert: () =>
        call(() => {
          truth.noteInstant(true);
          for (const disk of this.#filters?.keys() ?? []) this.#bitmaps.add(disk, captureBitmap);
          this.#with.program.beforeWrite = (disk, block, write) =>
            void this.#preserve(disk, block).then(() => time.after(0, write, process));
        }),
      remove: () => call(() => this.end()),
    };
  }

  end(): void {
    for (const [disk, { target }] of this.#filters ?? []) {
      target.close();
      this.#bitmaps.remove(disk, captureBitmap);
    }
    this.#filters = null;
    this.#with.program.beforeWrite = null;
  }

  /** After a failure the target is closed, and the guest's writes pass. */
  async #preserve(disk: number, block: number): Promise<void> {
    const filter = this.#filters?.get(disk);
    const client = this.#with.program.clientOf(disk);
    const offset = block * blockBytes - ((block * blockBytes) % clusterBytes);
    if (filter === undefined || client === undefined || filter.dirty.has(offset)) return;
    try {
      const cluster = clusterAt(offset, filter.target);
      for (const used of this.#with.truth.usedBlocks(disk)) {
        const at = used * blockBytes - offset;
        if (at >= 0 && at < cluster.length) cluster.set(await readBlock(client, used), at);
      }
      await filter.target.write(offset, cluster);
    } catch {
      filter.target.close();
    }
    filter.dirty.add(offset);
  }
}

function clusterAt(offset: number, { sizeBytes }: Connection): Uint8Array {
  return new Uint8Array(Math.min(clusterBytes, sizeBytes - offset));
}

export function virtualScratchFiles(device: { readonly isFull: boolean }): ScratchFiles {
  return {
    setReserved() {},
    create() {
      const clusters = new Map<number, Uint8Array>();
      return {
        async write(offset, cluster) {
          if (device.isFull) throw new HoldfastError('disk-full', 'its device is full');
          clusters.set(offset, new Uint8Array(cluster));
        },
        async read(offset) {
          const cluster = clusters.get(offset);
          if (cluster === undefined) throw new HoldfastError('internal', 'it was discarded');
          return cluster;
        },
        discard: (offset) => void clusters.delete(offset),
        close: async () => {},
      };
    },
  };
}
