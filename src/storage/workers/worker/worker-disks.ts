// The writer side in a worker: its open disks and their NBD exports. A guest's request is served here from end to end.

import type { ObjectId } from '../../../model/ids.ts';
import type { RepairPriority } from '../../../model/settings/repair-priority.ts';
import type { Peer } from '../../../peer/peer.ts';
import { promised } from '../../../ports/disk-calls.ts';
import type { WorkerPorts } from '../../../ports/workers.ts';
import { openDisk } from '../../disk/disk.ts';
import { stopped } from '../../disk/disk-state.ts';
import { FailingReplicas } from '../../disk/failing-replicas.ts';
import type { OpenDisk } from '../../disk/open-disk.ts';
import { callChain, isFlat } from '../../export/chain-calls.ts';
import { exportsHere, type ParkedExport } from '../../export/data-plane.ts';
import type { MovableNbdServer, NbdServer } from '../../export/nbd/server.ts';
import type { OwnLink } from '../../link/path-probes.ts';
import { RepairBudget } from '../../mirror/copy/repair-budget.ts';
import type { Calls } from '../calls.ts';
import type {
  ControlProcedures,
  DiskProcedures,
  DiskStatus,
  ExportStatus,
  Handle,
  HostsView,
  OpenDiskRequest,
  WorkerReport,
} from '../procedures.ts';
import { CellGate } from './cell-gate.ts';
import { depart } from './departure.ts';
import { recordClient } from './record-client.ts';

export class WorkerDisks {
  hosts: HostsView = {
    connected: [],
    reachable: [],
    mayReturn: [],
    presumedDown: [],
    atOwnSite: [],
    blackHoles: [],
    floor: 0,
  };
  repairPriority: RepairPriority = 'normal';
  readonly budget: RepairBudget;
  readonly #ports: WorkerPorts;
  readonly #control: Calls<ControlProcedures>;
  readonly #peerFor: (request: OpenDiskRequest) => Peer;
  /** A copy of the control thread's entries for this worker's objects. */
  readonly #failing: FailingReplicas;
  readonly #disks = new Map<Handle, OpenDisk>();
  readonly #gates = new Map<Handle, CellGate>();
  readonly #servers = new Map<Handle, MovableNbdServer>();
  readonly #parked = new Map<Handle, ParkedExport>();
  /** The last reported status of each disk and export, as JSON. */
  readonly #reported = new Map<Handle, string>();

  constructor(
    ports: WorkerPorts,
    control: Calls<ControlProcedures>,
    peerFor: (request: OpenDiskRequest) => Peer,
  ) {
    this.budget = new RepairBudget(ports.clock, () => this.repairPriority);
    this.#ports = ports;
    this.#control = control;
    this.#peerFor = peerFor;
    this.#failing = new FailingReplicas(ports.clock);
    this.#failing.onChange = (component, kind) => control.notify('replicaFailure', component, kind);
  }

  report(): Pick<WorkerReport, 'disks' | 'exports' | 'repair'> {
    // A renewal can race with a request that finds the old deadline passed, and is not announced.
    for (const gate of this.#gates.values()) gate.resume();
    const disks = [...this.#disks].map(([handle, disk]) => [handle, diskStatus(disk)] as const);
    const exports = [...this.#servers].map(([handle, one]) => [handle, exportStatus(one)] as const);
    return {
      disks: disks.filter(([handle, status]) => this.#isNews(handle, status)),
      exports: exports.filter(([handle, status]) => this.#isNews(handle, status)),
      repair: this.budget.demand(),
    };
  }

  procedures(hasDamaged: (object: ObjectId) => boolean): DiskProcedures {
    return {
      openDisk: (handle, request) => this.#open(handle, request),
      closeDisk: async (handle) => {
        await this.#disks.get(handle)?.close();
        for (const table of [this.#disks, this.#gates, this.#reported]) table.delete(handle);
      },
      leave: async (handle, exported) => {
        const [disk, server] = [this.#disks.get(handle), this.#servers.get(exported)];
        if (disk === undefined || server === undefined) return null;
        const mayClose = () =>
          this.#gates.get(handle)?.isOpen() === true && !hasDamaged(disk.object) && isFlat(server);
        const clients = await depart(this.#ports.clock, disk, server, mayClose);
        if (clients === null) return null;
        for (const table of [this.#disks, this.#gates, this.#reported]) table.delete(handle);
        for (const table of [this.#servers, this.#parked, this.#reported]) table.delete(exported);
        return clients;
      },
      callDisk: (handle, method, args) =>
        this.#using(handle, (disk) => (disk[method] as (...all: unknown[]) => unknown)(...args)),
      restripe: (handle, next, make) =>
        this.#using(handle, (disk) =>
          disk.restripe(next, () => this.#control.call('makeComponents', make)),
        ),
      checkpoint: async (handle) => {
        await this.#using(handle, (disk) => new Promise<void>((done) => disk.checkpoint(done)));
        this.#pushExports();
      },
      read: (handle, offset, length) =>
        new Promise((resolve, reject) =>
          this.#disk(handle).read(offset, length, (error, bytes) =>
            error === null ? resolve([bytes]) : reject(error),
          ),
        ),
      emptyBytes: (handle, offset, length) =>
        new Promise((resolve) => this.#disk(handle).emptyBytes(offset, length, resolve)),
      write: (handle, ...args) => promised((done) => this.#disk(handle).write(...args, done)),
      zero: (handle, ...args) => promised((done) => this.#disk(handle).zero(...args, done)),
      settled: (handle) => new Promise((resolve) => this.#disk(handle).settled(resolve)),
      flush: (handle) => promised((done) => this.#disk(handle).flush(done)),
      leaseRegained: (handle) => this.#gates.get(handle)?.resume(),
      leaseLost: (handle) => this.#gates.get(handle)?.dropBlocked(),
      forgetFailure: (component) => this.#failing.apply(component, null),
      serve: async (handle, disk, options, backing) => {
        this.#servers.set(handle, await this.#exports().serve(this.#disk(disk), options, backing));
      },
      park: async (handle, shape, options) => {
        const parked = await this.#exports().park(shape, options);
        this.#servers.set(handle, parked.server);
        this.#parked.set(handle, parked);
      },
      holdReads: async (server) => this.#parked.get(server)?.holdReads(),
      dropClients: (handle) => this.#servers.get(handle)?.disconnect(),
      setScanned: (handle, isScanned) => this.#servers.get(handle)?.setScanned(isScanned),
      setMetered: async (handle, isMetered) => this.#servers.get(handle)?.setMetered(isMetered),
      setGaps: async (handle, gaps) => this.#servers.get(handle)?.setGaps(gaps),
      attach: (server, handle, backing) => {
        const disk = this.#disks.get(handle);
        if (disk !== undefined) this.#parked.get(server)?.attach(disk, backing);
      },
      callChain: (handles, name, args) => {
        const servers = handles.map((handle) => this.#servers.get(handle));
        return callChain(servers, name, args);
      },
      closeExport: async (handle) => {
        await this.#servers.get(handle)?.close();
        for (const table of [this.#servers, this.#parked, this.#reported]) table.delete(handle);
      },
    };
  }

  async #open(handle: Handle, request: OpenDiskRequest): Promise<void> {
    const { clock, log, probe } = this.#ports;
    const control = this.#control;
    const { object, name, epoch, guestRuns, layer, timings } = request;
    const gate = new CellGate(request.lease, clock);
    this.hosts = request.hosts;
    this.#gates.set(handle, gate);
    try {
      const disk = await openDisk({
        object,
        name,
        epoch,
        layer,
        guestRuns,
        isOnlyRepair: request.isOnlyRepair,
        timings,
        gate,
        budget: this.budget,
        clock,
        log,
        probe,
        peer: this.#peerFor(request),
        change: recordClient(request.record, (expected, proposal) =>
          control.call('changeRecord', handle, expected, proposal),
        ),
        onWritesLost: () => control.notify('writesLost', handle),
        onFenced: () => control.notify('fenced', handle),
        onEvent: (type, text, on) => {
          control.notify('diskEvent', handle, type, text, on);
          clock.defer(() => this.#pushStatus(handle));
        },
        onDeviceError: (store, atMs) => control.notify('storeRejected', handle, store, atMs),
        failingReplicas: this.#failing,
        ownLink: this.#ownLink(handle),
        isReachable: (host) => this.hosts.reachable.includes(host),
        mayReturn: (host) => this.hosts.mayReturn.includes(host),
        isPresumedDown: (host) => this.hosts.presumedDown.includes(host),
        isAtOwnSite: (host) => this.hosts.atOwnSite.includes(host),
      });
      this.#disks.set(handle, disk);
      this.#pushStatus(handle);
    } catch (error) {
      this.#gates.delete(handle);
      throw error;
    }
  }

  /** The probes run on the control thread. Here a link has passed only as far as that thread has confirmed it. */
  #ownLink(handle: Handle): OwnLink {
    let confirmedMs = Number.NEGATIVE_INFINITY;
    return {
      hasPassedSince: (atMs) => atMs <= confirmedMs,
      confirm: (atMs, done) =>
        void this.#control.call('confirmOwnLink', handle, atMs).then((hasPassed) => {
          if (hasPassed) confirmedMs = Math.max(confirmedMs, atMs);
          done(hasPassed);
        }),
      isBlackHole: (host) => this.hosts.blackHoles.includes(host),
    };
  }

  #exports(): ReturnType<typeof exportsHere> {
    return exportsHere(this.#ports, (request) => this.#control.call('grantSpace', request));
  }

  #disk(handle: Handle): OpenDisk {
    const disk = this.#disks.get(handle);
    if (disk === undefined) throw stopped();
    return disk;
  }

  /** The caller sees the disk's status as of the end of its call. */
  async #using<T>(handle: Handle, action: (disk: OpenDisk) => T): Promise<Awaited<T>> {
    try {
      return await action(this.#disk(handle));
    } finally {
      this.#pushStatus(handle);
    }
  }

  #pushStatus(handle: Handle): void {
    const disk = this.#disks.get(handle);
    if (disk === undefined) return;
    const status = diskStatus(disk);
    if (this.#isNews(handle, status)) this.#control.notify('diskStatus', handle, status);
  }

  /** A migration relies on exact counters after a checkpoint. */
  #pushExports(): void {
    for (const [handle, server] of this.#servers) {
      const status = exportStatus(server);
      if (this.#isNews(handle, status)) this.#control.notify('exportStatus', handle, status);
    }
  }

  #isNews(handle: Handle, status: DiskStatus | ExportStatus): boolean {
    const text = JSON.stringify(status);
    const isNews = text !== this.#reported.get(handle);
    this.#reported.set(handle, text);
    return isNews;
  }
}

function diskStatus(disk: OpenDisk): DiskStatus {
  const { fence, sizeBytes, canUnmap, isDirty } = disk;
  return {
    fence,
    sizeBytes,
    canUnmap,
    isDirty,
    resync: disk.resync(),
    fill: disk.fillProgress(),
    refused: disk.refusedReplicas(),
    waitsForSpace: disk.waitsForSpace(),
  };
}

function exportStatus({ connections, requests, inFlight, io }: NbdServer): ExportStatus {
  return { connections, requests, inFlight, io: { ...io } };
}
