// The control thread's side of the disks that are open in workers: it opens and exports them, keeps their lease cells
// up to date, and changes their records for them.

import { HoldfastError } from '../../../model/errors.ts';
import type { ObjectId, VmId } from '../../../model/ids.ts';
import type { WorkerThreads } from '../../../ports/workers.ts';
import type { Directory } from '../../directory/directory.ts';
import { stopped } from '../../disk/disk-state.ts';
import type { DiskRequest, OpenDisk } from '../../disk/open-disk.ts';
import type {
  DataPlane,
  ExportOptions,
  ParkedExport,
  ParkedShape,
} from '../../export/data-plane.ts';
import type { NbdServer } from '../../export/nbd/server.ts';
import type { LeaseHolder } from '../../lock/holder.ts';
import { LeaseCell, leaseCellBytes } from '../lease-cell.ts';
import type {
  ControlProcedures,
  DiskStatus,
  ExportStatus,
  Handle,
  HostsView,
  WorkerReport,
} from '../procedures.ts';
import { compareAndSwap } from './compare-and-swap.ts';
import { RemoteDisk } from './remote-disk.ts';
import type { Worker, WorkerPool } from './worker-pool.ts';

export interface RemoteDisksOptions {
  readonly pool: WorkerPool;
  readonly threads: WorkerThreads;
  readonly holder: LeaseHolder;
  readonly directory: Directory;
  readonly hosts: () => HostsView;
}

/** A disk that is open, or being opened. */
interface Entry {
  readonly handle: Handle;
  readonly vm: VmId;
  readonly worker: Worker;
  readonly options: DiskRequest;
  readonly cell: LeaseCell;
  status: DiskStatus | null;
}

type Procedures = Pick<
  ControlProcedures,
  | 'changeRecord'
  | 'diskStatus'
  | 'exportStatus'
  | 'diskEvent'
  | 'writesLost'
  | 'fenced'
  | 'storeRejected'
  | 'confirmOwnLink'
  | 'makeComponents'
>;

const unused: ExportStatus = {
  connections: 0,
  requests: 0,
  inFlight: 0,
  io: { reads: 0, readBytes: 0, writes: 0, writtenBytes: 0 },
};

export class RemoteDisks implements DataPlane {
  readonly #options: RemoteDisksOptions;
  readonly #entries = new Map<Handle, Entry>();
  readonly #byVm = new Map<VmId, Set<Entry>>();
  readonly #exports = new Map<Handle, { status: ExportStatus }>();
  readonly #lent = new Map<Handle, () => Promise<void>>();

  constructor(options: RemoteDisksOptions) {
    this.#options = options;
    options.holder.onDeadline((vm) => {
      for (const entry of this.#byVm.get(vm) ?? []) this.#publish(entry);
    });
    options.holder.onLease({
      lost: (vm) => {
        for (const { worker, handle } of this.#byVm.get(vm) ?? []) {
          worker.calls.notify('leaseLost', handle);
        }
      },
    });
  }

  async open(vm: VmId, options: Entry['options']): Promise<OpenDisk> {
    const { pool, threads, directory, hosts } = this.#options;
    const { object, name, epoch, guestRuns, timings } = options;
    const worker = this.#workerOf(object);
    const handle = pool.newHandle();
    const lease = threads.sharedMemory(leaseCellBytes);
    const entry: Entry = { handle, vm, worker, options, cell: new LeaseCell(lease), status: null };
    this.#entries.set(handle, entry);
    this.#byVm.set(vm, (this.#byVm.get(vm) ?? new Set()).add(entry));
    entry.cell.set(this.#deadlineOf(entry));
    try {
      await worker.calls.call('openDisk', handle, {
        object,
        name,
        epoch,
        guestRuns,
        lease,
        timings: { ...timings },
        record: directory.disk(object),
        hosts: hosts(),
      });
    } catch (error) {
      this.#remove(entry);
      throw error;
    }
    return new RemoteDisk({
      object,
      worker,
      handle,
      // The worker sends the first status before it answers `openDisk`.
      status: () => entry.status as DiskStatus,
      lend: (make, use) => {
        const lent = pool.newHandle();
        this.#lent.set(lent, make);
        return use(lent).finally(() => this.#lent.delete(lent));
      },
      onClosed: () => this.#remove(entry),
    });
  }

  async serve(disk: OpenDisk, options: ExportOptions): Promise<NbdServer> {
    const { worker, handle } = disk as RemoteDisk;
    const server = this.#options.pool.newHandle();
    await worker.calls.call('serve', server, handle, options);
    return this.#server(worker, server, options.path);
  }

  async park(shape: ParkedShape, options: ExportOptions): Promise<ParkedExport> {
    const worker = this.#workerOf(shape.object);
    const server = this.#options.pool.newHandle();
    await worker.calls.call('park', server, shape, options);
    return {
      server: this.#server(worker, server, options.path),
      holdReads: () => worker.calls.call('holdReads', server),
      attach: (disk) => worker.calls.notify('attach', server, (disk as RemoteDisk).handle),
    };
  }

  reported({ disks, exports }: WorkerReport): void {
    for (const [handle, status] of disks) this.#setStatus(handle, status);
    for (const [handle, status] of exports) this.#setExportStatus(handle, status);
  }

  /** The VMs that have a disk in this worker under their present lock. */
  vmsIn(worker: Worker): Set<VmId> {
    const { holder } = this.#options;
    const entries = [...this.#entries.values()].filter(
      (entry) => entry.worker === worker && holder.heldEpoch(entry.vm) === entry.options.epoch,
    );
    return new Set(entries.map(({ vm }) => vm));
  }

  procedures(): Procedures {
    const optionsOf = (handle: Handle) => this.#entries.get(handle)?.options;
    return {
      changeRecord: async (handle, expected, proposal) => {
        const options = optionsOf(handle);
        if (options === undefined) throw stopped();
        return compareAndSwap(options.change, options.object, expected, proposal);
      },
      diskStatus: (handle, status) => this.#setStatus(handle, status),
      exportStatus: (handle, status) => this.#setExportStatus(handle, status),
      diskEvent: (handle, type, text) => optionsOf(handle)?.onEvent(type, text),
      writesLost: (handle) => optionsOf(handle)?.onWritesLost(),
      fenced: (handle) => optionsOf(handle)?.onFenced(),
      storeRejected: (handle, store, atMs) => optionsOf(handle)?.onDeviceError(store, atMs),
      confirmOwnLink: (handle, atMs) =>
        new Promise((resolve) => {
          const options = optionsOf(handle);
          if (options === undefined) resolve(false);
          else options.ownLink.confirm(atMs, resolve);
        }),
      makeComponents: (make) => this.#lent.get(make)?.() ?? Promise.reject(stopped()),
    };
  }

  #workerOf(object: ObjectId): Worker {
    const worker = this.#options.pool.of(object);
    if (worker === null) throw new HoldfastError('stopped', 'The daemon is stopping');
    return worker;
  }

  /** A disk that outlasts its lock, as in a stuck worker, must not get the lease of a later one. */
  #deadlineOf({ vm, options }: Entry): number | null {
    const { holder } = this.#options;
    return holder.heldEpoch(vm) === options.epoch ? holder.deadline(vm) : null;
  }

  #publish(entry: Entry): void {
    const deadlineMs = this.#deadlineOf(entry);
    const wasValid = entry.cell.isValid(entry.options.clock);
    entry.cell.set(deadlineMs);
    if (!wasValid && deadlineMs !== null) entry.worker.calls.notify('leaseRegained', entry.handle);
  }

  #setStatus(handle: Handle, status: DiskStatus): void {
    const entry = this.#entries.get(handle);
    if (entry !== undefined) entry.status = status;
  }

  #setExportStatus(handle: Handle, status: ExportStatus): void {
    const known = this.#exports.get(handle);
    if (known !== undefined) known.status = status;
  }

  #remove(entry: Entry): void {
    entry.cell.set(null);
    this.#entries.delete(entry.handle);
    const siblings = this.#byVm.get(entry.vm);
    siblings?.delete(entry);
    if (siblings?.size === 0) this.#byVm.delete(entry.vm);
  }

  #server(worker: Worker, handle: Handle, path: string): NbdServer {
    const known = { status: unused };
    this.#exports.set(handle, known);
    let closing: Promise<void> | null = null;
    return {
      path,
      get connections() {
        return known.status.connections;
      },
      get requests() {
        return known.status.requests;
      },
      // A guest whose worker is late may be waiting for it, and must not be taken for hung.
      get inFlight() {
        return Math.max(known.status.inFlight, (worker.silentMs ?? 0) > 0 ? 1 : 0);
      },
      get io() {
        return known.status.io;
      },
      disconnect: () => worker.calls.notify('dropClients', handle),
      close: () => {
        this.#exports.delete(handle);
        closing ??= worker.calls.call('closeExport', handle);
        return closing;
      },
    };
  }
}
