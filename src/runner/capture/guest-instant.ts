// Keeps the disks of a running guest as they were at one instant.

import type { ConsistencyReport } from '../../model/capture/capture.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { CopyBeforeWrite } from '../../ports/capture/copy-before-write.ts';
import { captureBitmap, type DirtyBitmaps } from '../../ports/capture/dirty-bitmaps.ts';
import type { Guest } from '../../ports/guests.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { DiskSource, OpenSource, Preservation } from '../../storage/api/transfers.ts';
import { ClusterSet } from '../changes/cluster-set.ts';
import { whileFrozen } from '../snapshots/freeze.ts';
import { sink } from './preserved-disk.ts';
import { followReservations } from './reservations.ts';
import type { CaptureScope } from './scope.ts';

/** Runs the work while the guest's processors are stopped and its disks are flushed. */
export type WhileHeld = (work: () => Promise<void>) => Promise<void>;

/** Where the clusters begin that need no copy, by the name of their disk; see `DamagedClusters`. */
export type Damaged = ReadonlyMap<string, readonly number[]>;

interface WrittenDisk {
  readonly sizeBytes: number;
  readonly preservation: Preservation;
  readonly preservedSocket: string;
}

export class GuestInstant {
  readonly #scope: CaptureScope;
  readonly #guest: Guest;
  readonly #filter: CopyBeforeWrite;
  readonly #disks = new Map<string, WrittenDisk>();
  #damaged: Damaged = new Map();

  constructor(scope: CaptureScope, guest: Guest, filter: CopyBeforeWrite) {
    this.#scope = scope;
    this.#guest = guest;
    this.#filter = filter;
  }

  /** `disks` are those that the guest can write. `atInstant` and `readDamaged` run while it is held. */
  async take(
    disks: readonly string[],
    whileHeld: WhileHeld,
    atInstant: () => Promise<void>,
    readDamaged?: () => Promise<Damaged>,
  ): Promise<ConsistencyReport> {
    const targets: Record<string, ServedObject> = {};
    for (const disk of disks) targets[disk] = await this.#serveTarget(disk);
    await this.#filter.prepare(targets);
    const instant = async (): Promise<void> => {
      if (readDamaged !== undefined) this.#damaged = await readDamaged();
      const steps = [this.#filter.insert(this.#damaged), atInstant()];
      // After a failure, too: the guest must not run, nor the removal begin, while filters are being inserted.
      await Promise.allSettled(steps);
      await Promise.all(steps);
    };
    const { spec } = this.#scope.held.objects;
    const { value: _, ...report } = await whileFrozen(this.#guest, spec, () => whileHeld(instant));
    return report;
  }

  /** The disk as it was at the instant; null if the guest cannot write to it. */
  open(disk: string, live: DiskSource): Promise<OpenSource> | null {
    return this.#disks.get(disk)?.preservation.open(live) ?? null;
  }

  preservedSocketOf(disk: string): string | undefined {
    return this.#disks.get(disk)?.preservedSocket;
  }

  /** The guest's process stops copying after a failure, and does not say so. */
  async assertPreserved(): Promise<void> {
    for (const [disk, { preservation }] of this.#disks) {
      const changed = await this.#changes(disk);
      for (const offset of this.#damaged.get(disk) ?? []) changed.delete(offset);
      if (await preservation.hasReceived(changed.pages)) continue;
      const text = `the guest has overwritten data on ${disk} that could not be preserved`;
      throw new HoldfastError('disk-error', text, { hint: 'Try again.' });
    }
  }

  async #serveTarget(disk: string): Promise<ServedObject> {
    const scope = this.#scope;
    const { self, storage, transfers } = scope.context;
    const sizeBytes = await this.#guest.diskSizes?.sizeOf(disk);
    if (sizeBytes === undefined) {
      throw new HoldfastError('bad-request', `${self} cannot read a VM while it runs`);
    }
    const onFailure = ({ code, message }: HoldfastError): void => {
      const text = `the scratch area of ${self} cannot keep what the guest overwrites: ${message}`;
      const hint = `Free some space on a device of ${self}, or try again when the guest writes less.`;
      scope.fail(new HoldfastError(code, text, { hint }));
    };
    const devices = (storage.hosts().find(({ host }) => host === self)?.devices ?? [])
      .filter(({ problem, drain, slow }) => problem === null && drain === null && !slow)
      .map((device) => device.name);
    const [name, socket, preservedSocket] = [`${disk}-old`, scope.newSocket(), scope.newSocket()];
    const target = { socket, exportName: name };
    const preserved = { socket: preservedSocket, exportName: disk };
    const preservation = scope.own(
      await transfers.preserve({ sizeBytes, target, preserved, devices, onFailure }),
    );
    scope.own(await followReservations(scope.context, preservation));
    this.#disks.set(disk, { sizeBytes, preservation, preservedSocket });
    return { name, socket };
  }

  async #changes(disk: string): Promise<ClusterSet> {
    const { sizeBytes } = this.#disks.get(disk) as WrittenDisk;
    const clusters = new ClusterSet(sizeBytes);
    const [name, socket] = [`${disk}-changes`, this.#scope.newSocket()];
    const device = sink(sizeBytes, async (offset, length) => clusters.add(offset, length));
    const server = await this.#scope.context.nbd.serve({ socket, exportName: name }, device);
    try {
      await (this.#guest.bitmaps as DirtyBitmaps).send(disk, captureBitmap, {
        name,
        socket,
        sizeBytes,
      });
      return clusters;
    } finally {
      await server.close();
    }
  }
}
