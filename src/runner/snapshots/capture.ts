// One read-only capture of a snapshot: its definition, and an NBD export for each disk. What a snapshot consists of is only
// written by a merge or a revert, and the reader's hold excludes both.

import type {
  CapturedDisk,
  ConsistencyReport,
  SnapshotCaptureRequest,
  VmCapture,
} from '../../model/capture/capture.ts';
import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { assertNotReverting, chainOf, readySnapshot } from '../../model/snapshots/chain.ts';
import { definitionAt } from '../../model/snapshots/disk-history.ts';
import { rbdSnapshotName } from '../../model/snapshots/snapshot.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import {
  hardDisks,
  isPathDisk,
  isRbdDisk,
  isScratch,
  type ObjectDisk,
  type VmSnapshot,
  type VmSpec,
} from '../../model/vm/vm.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { RunnerContext } from '../context.ts';
import type { SnapshotVm } from './participant.ts';

type Place = Pick<CapturedDisk, 'socket' | 'exportName'>;

const reports: Readonly<Record<VmSnapshot['guest'], ConsistencyReport>> = {
  off: { consistency: 'offline', consistencyNote: null },
  frozen: { consistency: 'filesystem', consistencyNote: null },
  running: { consistency: 'crash', consistencyNote: 'the snapshot was taken without a freeze' },
};

export class SnapshotCapture {
  readonly #context: RunnerContext;
  readonly #held: SnapshotVm;
  readonly #request: SnapshotCaptureRequest;
  readonly #newSocket: () => string;
  readonly #onError: (error: HoldfastError) => void;
  readonly #exports: { close(): Promise<void> }[] = [];

  /** `onError`: an export has ended. It may also be called after `close`. */
  constructor(
    context: RunnerContext,
    held: SnapshotVm,
    request: SnapshotCaptureRequest,
    calls: { readonly newSocket: () => string; readonly onError: (error: HoldfastError) => void },
  ) {
    this.#context = context;
    this.#held = held;
    this.#request = request;
    this.#newSocket = calls.newSocket;
    this.#onError = calls.onError;
  }

  /** `close` must follow, also if this rejects. */
  async open(): Promise<Omit<VmCapture, 'broken' | 'verify' | 'close'>> {
    const { vm, objects } = this.#held;
    assertNotReverting(objects.spec);
    const snapshot = readySnapshot(objects.spec, this.#request.snapshot);
    const spec = definitionAt(objects.spec, snapshot);
    const disks: CapturedDisk[] = [];
    for (const disk of this.#wanted(spec, snapshot)) {
      const place = isRbdDisk(disk)
        ? await this.#serveImage(disk, snapshot)
        : await this.#serveChain(disk, snapshot);
      const { name, sizeBytes } = disk;
      if (place !== null) disks.push({ name, sizeBytes, ...place, changes: null });
    }
    return { vm, spec, disks, takenAt: snapshot.createdAtMs, ...reports[snapshot.guest] };
  }

  /** Never rejects. */
  async close(): Promise<void> {
    for (const one of this.#exports.splice(0).reverse()) await one.close().catch(() => undefined);
  }

  #wanted(spec: VmSpec, { disks: sizes }: VmSnapshot): (ObjectDisk | RbdDisk)[] {
    const { snapshot, only } = this.#request;
    const disks = spec.disks.flatMap((disk) =>
      isPathDisk(disk) || isScratch(disk) || sizes?.[disk.name] === null ? [] : [disk],
    );
    // A copy of the VM gets the present CD-ROMs, although they are no part of the snapshot.
    if (only === undefined) return disks;
    const own = disks.filter((disk) => hardDisks([disk]).length > 0 || isFirmwareState(disk));
    const found = own.filter(({ name }) => name === only.disk);
    if (found.length > 0) return found;
    const names = own.map(({ name }) => name).join(', ');
    const text = `Snapshot ${snapshot} of VM ${spec.name} has no disk "${only.disk}"; it has ${names}`;
    throw new HoldfastError('unknown-object', text, { hint: '' });
  }

  #newPlace(exportName: string): Place {
    return { socket: this.#request.only?.socket ?? this.#newSocket(), exportName };
  }

  /** Null: the disk is optional, and not accessible. */
  async #serveChain(disk: ObjectDisk, { id }: VmSnapshot): Promise<Place | null> {
    const { objects } = this.#held;
    const { self, guests } = this.#context;
    const chain: ServedObject[] = [];
    try {
      for (const name of chainOf(objects.spec, disk.name, id)) chain.push(await objects.open(name));
    } catch (error) {
      if (disk.required === false && !this.#request.only && isError(error, 'inaccessible'))
        return null;
      throw error;
    }
    const [base] = chain;
    // The object's own export saves a process. It would take writes, so no user gets it.
    if (base !== undefined && chain.length === 1 && this.#request.only === undefined) {
      return { socket: base.socket, exportName: base.name };
    }
    if (guests.layerFormat?.serve === undefined) {
      throw new HoldfastError('bad-request', `${self} cannot read snapshots`, { hint: '' });
    }
    const place = this.#newPlace(disk.name);
    const served = await guests.layerFormat.serve({ chain, readOnly: true, ...place });
    this.#exports.push(served);
    void served.ended.then(this.#onError);
    return place;
  }

  /** An RBD snapshot never changes, so its reader is not listed in the record, and needs no fence. */
  async #serveImage(disk: RbdDisk, { id }: VmSnapshot): Promise<Place> {
    const { cephPools, serveImage } = this.#context;
    const { vm, name } = this.#held;
    const failure = (error: unknown): HoldfastError => {
      const text = `Cannot read ${name}/${disk.name} in storage ${disk.storage}`;
      return new HoldfastError('storage-unavailable', `${text}: ${asHoldfastError(error).message}`);
    };
    const image = await cephPools
      .provider(disk.storage)
      .open(disk.image, { readOnly: true, snapshot: rbdSnapshotName(vm, id) })
      .catch((error: unknown) => Promise.reject(failure(error)));
    this.#exports.push(image);
    const { socket, exportName } = this.#newPlace(disk.name);
    const onError = (error: unknown): void => this.#onError(failure(error));
    this.#exports.push(
      await serveImage({ image, path: socket, exportName, readOnly: true, onError }),
    );
    return { socket, exportName };
  }
}
