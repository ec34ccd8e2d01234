// The control thread's side of the disks that are open in workers: it opens and exports them, keeps their lease cells
// up to date, and changes their records for them.

import { HoldfastError } from '../../../model/errors.ts';
import type { ObjectId, VmId } from '../../../model/ids.ts';
import type { WorkerThreads } from '../../../ports/workers.ts';
import { stopped } from '../../disk/disk-state.ts';
import type { DiskRequest, OpenDisk } from '../../disk/open-disk.ts';
import type { CallChain } from '../../export/chain-calls.ts';
import type {
  Backing,
  DataPlane,
  ExportOptions,
  ParkedExport,
  ParkedShape,
} from '../../export/data-plane.ts';
import type { NbdServer } from '../../export/nbd/server.ts';
import type { LockParts } from '../../lock/parts.ts';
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
import { moveDisk, type RemoteExport } from './disk-move.ts';
import { type Opening, RemoteDisk } from './remote-disk.ts';
import { Seat } from './seat.ts';
import type { Worker, WorkerPool } from './worker-pool.ts';

export interface RemoteDisksOptions extends Pick<LockParts, 'holder' | 'directory'> {
  readonly pool: WorkerPool;
  readonly threads: WorkerThreads;
  readonly hosts: () => HostsView;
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
  readonly #entries = new Map<Handle, Opening>();
  readonly #byVm = new Map<VmId, Set<Opening>>();
  readonly #exports = new Map<Handle, RemoteExport>();
  readonly #byServer = new WeakMap<NbdServer, RemoteExport>();
  /** The disk that may be between two workers. */
  #moving: RemoteDisk | null = null;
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

  async open(vm: VmId, options: DiskRequest): Promise<OpenDisk> {
    const open = async () => {
      // A flat disk that is opened again goes home, where its parked export may be.
      const others = this.#chainOf(vm, options).filter(
        (one) => one.options.object !== options.object,
      );
      const worker = others[0]?.worker;
      return this.#openIn(worker ?? this.#workerOf(baseOf(options)), vm, options);
    };
    const moving = this.#moving?.object === options.beside ? this.#moving : null;
    const [opening, opened] = await (moving?.seat.use(open) ?? open());
    await opened;
    return new RemoteDisk({
      opening,
      lend: (make, use) => {
        const lent = this.#options.pool.newHandle();
        this.#lent.set(lent, make);
        return use(lent).finally(() => this.#lent.delete(lent));
      },
      onClosed: (last) => this.#remove(last),
    });
  }

  async serve(disk: OpenDisk, options: ExportOptions, backing: Backing): Promise<NbdServer> {
    const remote = disk as RemoteDisk;
    const { worker, handle: diskHandle } = remote.seat.at;
    const handle = this.#options.pool.newHandle();
    await worker.calls.call('serve', handle, diskHandle, options, backing);
    const seat = new Seat({ worker, handle });
    return this.#server({ seat, options, status: unused, disk: remote, gaps: backing.gaps });
  }

  async park(shape: ParkedShape, options: ExportOptions): Promise<ParkedExport> {
    const handle = this.#options.pool.newHandle();
    const seat = new Seat({ worker: this.#workerOf(baseOf(shape)), handle });
    const exported: RemoteExport = { seat, options, status: unused, disk: null };
    await seat.call('park', shape, options);
    return {
      server: this.#server(exported),
      holdReads: () => seat.call('holdReads'),
      attach(disk, backing) {
        exported.gaps = backing.gaps;
        exported.disk = disk as RemoteDisk;
        seat.at.worker.calls.notify('attach', handle, exported.disk.seat.at.handle, backing);
      },
    };
  }

  readonly callChain: CallChain = (servers, name, ...args) => {
    const all = servers.map((server) => this.#byServer.get(server) as RemoteExport);
    const handles = all.map(({ seat }) => seat.at.handle);
    const called = all[0]?.disk?.seat.use(({ worker }) =>
      worker.calls.call('callChain', handles, name, args),
    );
    return (called ?? Promise.reject(stopped())) as never;
  };

  /** The exports whose load is measured. The firmware's variables are never busy. */
  movable(): RemoteExport[] {
    return [...this.#exports.values()].filter(({ disk, options }) => disk && !options.isFlash);
  }

  /** See `moveDisk`. */
  move(exported: RemoteExport, disk: RemoteDisk, to: Worker): Promise<number | null> {
    const { vm, options } = disk.seat.at;
    this.#moving = disk;
    return moveDisk({
      ...{ exported, disk, to },
      isAlone: () => this.isAlone(disk),
      isLocked: () => this.#options.holder.heldEpoch(vm) === options.epoch,
      open: (request) => this.#openIn(to, vm, request),
      revoke: (opening) => this.#remove(opening),
    }).finally(() => (this.#moving = null));
  }

  /** False for the objects of a chain with overlays, which stay in their worker. */
  isAlone({ seat: { at } }: RemoteDisk): boolean {
    return at.options.beside === undefined && this.#chainOf(at.vm, at.options).every(isBase);
  }

  openIn(index: number): DiskRequest[] {
    const entries = [...this.#entries.values()];
    return entries.filter(({ worker }) => worker.index === index).map(({ options }) => options);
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
      diskEvent: (handle, type, text, on) => optionsOf(handle)?.onEvent(type, text, on),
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

  #openIn(worker: Worker, vm: VmId, options: DiskRequest): [Opening, opened: Promise<void>] {
    const { pool, threads, directory, hosts } = this.#options;
    const { object, name, epoch, guestRuns, timings, layer } = options;
    const handle = pool.newHandle();
    const lease = threads.sharedMemory(leaseCellBytes);
    const entry: Opening = {
      handle,
      vm,
      worker,
      options,
      cell: new LeaseCell(lease),
      status: null,
    };
    this.#entries.set(handle, entry);
    this.#byVm.set(vm, (this.#byVm.get(vm) ?? new Set()).add(entry));
    entry.cell.set(this.#deadlineOf(entry));
    const opened = worker.calls.call('openDisk', handle, {
      ...{ object, name, epoch, guestRuns, layer, lease },
      isOnlyRepair: options.isOnlyRepair === true,
      timings: { ...timings },
      record: directory.disk(object),
      hosts: hosts(),
    });
    opened.catch(() => this.#remove(entry));
    return [entry, opened];
  }

  /** The open objects of the chain to which this one belongs. */
  #chainOf(vm: VmId, request: DiskRequest): Opening[] {
    return [...(this.#byVm.get(vm) ?? [])].filter(
      ({ options }) => options.epoch === request.epoch && baseOf(options) === baseOf(request),
    );
  }

  #workerOf(object: ObjectId): Worker {
    const worker = this.#options.pool.of(object);
    if (worker === null) throw new HoldfastError('stopped', 'The daemon is stopping');
    return worker;
  }

  /** A disk that outlasts its lock, as in a stuck worker, must not get the lease of a later one. */
  #deadlineOf({ vm, options }: Opening): number | null {
    const { holder } = this.#options;
    return holder.heldEpoch(vm) === options.epoch ? holder.deadline(vm) : null;
  }

  #publish(entry: Opening): void {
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

  #remove(entry: Opening): void {
    entry.cell.set(null);
    this.#entries.delete(entry.handle);
    const siblings = this.#byVm.get(entry.vm);
    siblings?.delete(entry);
    if (siblings?.size === 0) this.#byVm.delete(entry.vm);
  }

  #server(known: RemoteExport): NbdServer {
    const { seat } = known;
    const { handle } = seat.at;
    this.#exports.set(handle, known);
    let closing: Promise<void> | null = null;
    const server: NbdServer = {
      path: known.options.path,
      get connections() {
        return known.status.connections;
      },
      get requests() {
        return known.status.requests;
      },
      // A guest whose worker is late may be waiting for it, and must not be taken for hung.
      get inFlight() {
        return Math.max(known.status.inFlight, (seat.at.worker.silentMs ?? 0) > 0 ? 1 : 0);
      },
      get io() {
        return known.status.io;
      },
      disconnect: () => void seat.call('dropClients'),
      setScanned: (isScanned) => void seat.call('setScanned', isScanned),
      setMetered(isMetered) {
        known.options = { ...known.options, isMetered };
        return seat.call('setMetered', isMetered);
      },
      setGaps(gaps) {
        known.gaps = gaps;
        return seat.call('setGaps', gaps);
      },
      close: () => {
        this.#exports.delete(handle);
        known.disk = null;
        closing ??= seat.call('closeExport');
        return closing;
      },
    };
    this.#byServer.set(server, known);
    return server;
  }
}

function baseOf({ object, beside }: Pick<DiskRequest, 'object' | 'beside'>): ObjectId {
  return beside ?? object;
}

function isBase({ options }: Opening): boolean {
  return options.beside === undefined;
}
