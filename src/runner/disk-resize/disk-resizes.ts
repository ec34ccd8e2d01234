// Gives the resizer the disks of a running or a stopped VM, and settles the resizes that a failure has interrupted.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { Control } from '../../model/operations/control.ts';
import { chainOf } from '../../model/snapshots/chain.ts';
import { diskResizeKey, type SizeChange } from '../../model/storage/disk-resize.ts';
import type { DiskResized } from '../../schema/storage/disk.ts';
import type { GrowableDisk } from '../../storage/api/disk-sizes.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import { explained } from '../operations/explained.ts';
import type { Operation, RunningGuest } from '../operations/held.ts';
import { pendingResize } from '../operations/readiness.ts';
import type { Sweepable } from '../operations/sweep.ts';
import { VmObjects } from '../snapshots/objects.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';
import { untilSecondCopy } from '../snapshots/second-copy.ts';
import { Resizer } from './resizer.ts';

/** A partial replica that takes longer is completed by repair. */
const secondCopyMs = 15_000;

type Parts = Pick<DiskParts, 'operations' | 'backendOf' | 'diskSets'>;
type Work<Result> = (resizer: Resizer) => Promise<Result>;

export class DiskResizes {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  /** The disks that are open for each stopped VM. */
  readonly #offline = new Map<VmId, Map<string, OpenDisks>>();

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    // After a lapse the disk waits until the lease is valid again.
    context.storage.onLease({ lost: (vm) => void this.#closeOffline(vm) });
  }

  sweeps(): Sweepable[] {
    const { storage, kind } = this.#context;
    if (kind === 'witness') return [];
    const settle = async (operation: Operation): Promise<void> => {
      const pending = pendingResize(storage, operation.vm);
      if (pending !== null) await this.#with(operation, pending.disk, (it) => it.settle(pending));
    };
    return [
      {
        name: 'interrupted-resizes',
        key: diskResizeKey,
        intervalMs: 3000,
        isPending: (vm) => pendingResize(storage, vm) !== null,
        finish: (vm) => this.#parts.operations.runIfIdle(vm, 'recovery', settle),
      },
    ];
  }

  /** The VM must run on this host, or be off. */
  async resize(vm: VmId, disk: string, change: SizeChange, control: Control): Promise<DiskResized> {
    const { storage } = this.#context;
    let hasBegun = false;
    const resize = (operation: Operation): Promise<DiskResized> => {
      operation.commit();
      hasBegun = true;
      return this.#with(operation, disk, async (resizer) => {
        const resized = await resizer.resize(disk, change);
        if (resized.sizeBytes > resized.fromBytes) await this.#untilSecondCopy(operation, disk);
        return resized;
      });
    };
    return this.#parts.operations.run(vm, 'diskResize', control, resize).catch((error: unknown) => {
      throw hasBegun
        ? error
        : explained(error, `Cannot resize ${storage.vm(vm)?.name ?? vm}/${disk}`);
    });
  }

  /** An object that grows loses its partial replica, and gets a new one while it is open. */
  async #untilSecondCopy({ vm, isOver }: Operation, disk: string): Promise<void> {
    const { storage, clock } = this.#context;
    const spec = storage.vm(vm)?.spec;
    if (spec === undefined) return;
    const top = chainOf(spec, disk).at(-1);
    const grown = storage.objects(vm).find(({ kind, name }) => kind === 'disk' && name === top);
    const untilMs = clock.now() + secondCopyMs;
    const goesOn = (): boolean => !isOver() && clock.now() < untilMs;
    if (grown !== undefined) await untilSecondCopy(this.#context, grown.object, goesOn);
  }

  async #with<Result>(operation: Operation, disk: string, work: Work<Result>): Promise<Result> {
    const { running } = operation;
    const objects = new VmObjects(this.#context, this.#parts.diskSets, operation);
    const held = { ...operation, objects };
    if (running !== null) return work(this.#ofGuest(held, running));
    try {
      return await this.#withoutGuest(held, disk, work);
    } finally {
      await held.objects.close();
    }
  }

  #ofGuest(locked: SnapshotVm, { entry, guest, disks }: RunningGuest): Resizer {
    return new Resizer(this.#context, this.#parts.backendOf, {
      locked,
      guest,
      async object(disk) {
        if (entry.disks === disks) return growable(disks, locked.name, disk);
        throw new HoldfastError('not-running', `VM ${locked.name} has stopped`);
      },
      isRelayed: (disk) => [...entry.relays.values()].some((relay) => relay.disk === disk),
    });
  }

  async #withoutGuest<Result>(
    locked: SnapshotVm,
    disk: string,
    work: Work<Result>,
  ): Promise<Result> {
    const { storage, socketPath } = this.#context;
    const { vm, name, epoch } = locked;
    const open = new Map<string, OpenDisks>();
    const object = async (disk: string): Promise<GrowableDisk> => {
      const only = { disk, socket: socketPath(vm, `r${disk}`), readOnly: true };
      const request = { epoch, guestRuns: false, onWritesLost: () => {}, only };
      const disks = open.get(disk) ?? (await storage.openDisks(vm, request));
      open.set(disk, disks);
      return growable(disks, name, disk);
    };
    this.#offline.set(vm, open);
    try {
      const spec = storage.vm(vm)?.spec.disks.find((one) => one.name === disk);
      // A former guest may have a resize on its way.
      if (spec !== undefined) await this.#parts.backendOf(spec).fence?.(locked);
      const holder = { locked, guest: null, object, isRelayed: () => false };
      return await work(new Resizer(this.#context, this.#parts.backendOf, holder));
    } finally {
      await this.#closeOffline(vm);
      this.#offline.delete(vm);
    }
  }

  async #closeOffline(vm: VmId): Promise<void> {
    const open = [...(this.#offline.get(vm)?.values() ?? [])];
    await Promise.allSettled(open.map((disks) => disks.close()));
  }
}

function growable(disks: OpenDisks, vm: string, name: string): GrowableDisk {
  const disk = disks.growable(name);
  if (disk !== null) return disk;
  throw new HoldfastError('inaccessible', `${vm}/${name} is not open: it is not accessible`);
}
