// Opens one disk of a VM under the VM's lock and exports it over NBD. Also decides whether the VM can run without a
// disk that fails to open.

import { gapsInRecord, sourceSocketName } from '../../model/backup/live-restore.ts';
import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { Epoch, ObjectId, VmId } from '../../model/ids.ts';
import type { Component } from '../../model/record.ts';
import { components, type NamespaceRecord } from '../../model/record.ts';
import { keptName, keptSpare } from '../../model/storage/kept-spares.ts';
import { baseObjectOf, layerIn, recordedChain } from '../../model/storage/recorded-chain.ts';
import { efivarsName } from '../../model/vm/firmware.ts';
import { type RbdDisk } from '../../model/vm/rbd-disk.ts';
import { layerKindOf } from '../../model/vm/snapshot.ts';
import { diskName, type ObjectDisk, objectDisks, rbdDisks, specOf } from '../../model/vm/vm.ts';
import type { OpenDisksOptions } from '../api/disks.ts';
import type { SpaceGrants } from '../api/space.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import type { FailingReplicas } from '../disk/failing-replicas.ts';
import type { DiskRequest, OpenDisk } from '../disk/open-disk.ts';
import { retaining, retainingPartials } from '../disk/retire-steps.ts';
import type { EvictionDelays } from '../link/eviction-delays.ts';
import type { OwnLink } from '../link/path-probes.ts';
import type { LockParts } from '../lock/parts.ts';
import type { DeviceBackoff } from '../placement/device-backoff.ts';
import type { DataPlane, ExportOptions, ParkedExport } from './data-plane.ts';
import type { GapSource } from './disk-gaps.ts';
import { DormantDisks } from './dormant-disks.ts';
import type { HostPresence } from './host-presence.ts';
import type { NbdServer } from './nbd/server.ts';

export interface DiskOpenerOptions
  extends Pick<
    LockParts,
    | 'peer'
    | 'clock'
    | 'log'
    | 'probe'
    | 'timings'
    | 'directory'
    | 'records'
    | 'holder'
    | 'heartbeats'
    | 'isReachable'
    | 'emit'
  > {
  readonly dataPlane: DataPlane;
  readonly space: SpaceGrants;
  readonly presence: HostPresence;
  readonly socketPath: (vm: VmId, disk: string) => string;
  readonly deviceBackoff: DeviceBackoff;
  readonly failingReplicas: FailingReplicas;
  readonly deviceName: (component: Component) => string | null;
  readonly ownLink: OwnLink;
  readonly evictionDelays: EvictionDelays;
}

export interface OpenRequest extends OpenDisksOptions {
  /** Whether the VM's disks have been closed since the request was made. */
  readonly isCancelled?: () => boolean;
  /** The disk gets no client. */
  readonly isOnlyRepair?: boolean;
  /** Exports that exist already, by the name of the disk. */
  readonly parked?: ReadonlyMap<string, ParkedExport>;
}

export interface DiskExport {
  readonly name: string;
  readonly disk: OpenDisk;
  readonly server: NbdServer;
  /** It was opened during a live restore. */
  readonly hadGaps: boolean;
  /** It was opened as the base of a chain with overlays, and waits until it is linked to them. */
  readonly hadOverlays: boolean;
}

export class DiskOpener {
  private readonly options: DiskOpenerOptions;
  private readonly startedAtMs: number;
  /** For each disk, the openings under its latest epoch that have not failed. */
  private readonly openings = new Map<ObjectId, { readonly epoch: Epoch; count: number }>();
  readonly dormant = new DormantDisks((...opening) => this.openNow(...opening));

  constructor(options: DiskOpenerOptions) {
    this.options = options;
    this.startedAtMs = options.clock.now();
    options.directory.onChange(({ kind, id }) => kind === 'tombstone' && this.openings.delete(id));
  }

  /** False if this daemon has no writer of the disk under this epoch, and is not opening one. */
  mayBeOpen(object: ObjectId, epoch: Epoch): boolean {
    const latest = this.openings.get(object);
    return latest !== undefined && latest.epoch >= epoch && latest.count > 0;
  }

  /** Opens a disk without exporting it. */
  open(record: NamespaceRecord, object: ObjectId, request: OpenRequest): Promise<OpenDisk> {
    const open = (): Promise<OpenDisk> => this.openNow(record, object, request);
    return this.dormant.close(object)?.then(open) ?? open();
  }

  private openNow(
    record: NamespaceRecord,
    object: ObjectId,
    request: OpenRequest,
  ): Promise<OpenDisk> {
    const { options } = this;
    const { peer, clock, timings, log, probe, holder, records } = options;
    const { epoch, guestRuns, onWritesLost, isCancelled = () => false } = request;
    this.probeIfDegraded(object);
    const latest = this.openings.get(object);
    const openings = latest !== undefined && latest.epoch >= epoch ? latest : { epoch, count: 0 };
    this.openings.set(object, openings);
    openings.count += 1;
    const opening = options.dataPlane.open(record.vm, {
      object,
      ...this.identityOf(record, object),
      epoch,
      guestRuns,
      onWritesLost,
      // An open that finishes after it was cancelled may be fenced by a new start of its own VM. The lock is not lost
      // then.
      onFenced: () => void (isCancelled() || holder.lost(record.vm, epoch)),
      onEvent: (type, text, on) => {
        const device = on === undefined ? null : options.deviceName(on);
        options.emit(
          `storage.${type}`,
          device === null ? text : `${text} on the device ${device}`,
          record,
        );
      },
      onDeviceError: (store, startedAtMs) =>
        options.deviceBackoff.recordFailure(store, startedAtMs),
      failingReplicas: options.failingReplicas,
      ownLink: options.evictionDelays.linkFor(record.vm),
      ...options.presence,
      isOnlyRepair: request.isOnlyRepair === true,
      // Every change by a writer passes here, so none can drop a replica without retiring it.
      change: (id, change) =>
        records.changeDisk(id, (current) =>
          retainingPartials(current, retaining(current, change(current))),
        ),
      peer,
      clock,
      timings,
      log,
      probe,
    });
    opening.catch(() => (openings.count -= 1));
    return opening;
  }

  /** `record` may list a spare as a disk; see `VmExports.openSpare`. */
  private identityOf(
    record: NamespaceRecord,
    object: ObjectId,
  ): Pick<DiskRequest, 'name' | 'layer' | 'beside'> {
    const kept = record.disks.includes(object) ? undefined : keptSpare(record, object);
    if (kept !== undefined) {
      const isLayer = 'media' in kept.disk && kept.disk.media === 'layer';
      const layer = isLayer ? layerKindOf(kept.disk) : undefined;
      return { name: `${record.name}/${keptName(kept)}`, layer };
    }
    const name = diskName(record, object);
    const current = this.current(record);
    const [layer, beside] = [layerIn(current, name), baseObjectOf(current, name)];
    return { name: `${record.name}/${name}`, layer, beside };
  }

  /** Opens and exports a disk. If that fails and the VM can run without the disk, returns the reason instead of
   * rejecting. Always rejects when fenced. */
  async tryExport(
    record: NamespaceRecord,
    object: ObjectId,
    request: OpenRequest,
  ): Promise<DiskExport | { readonly reason: string }> {
    const mayFail =
      request.parked !== undefined ||
      (request.only === undefined && this.canRunWithout(record, object, request.guestRuns));
    if (!mayFail) return this.export(record, object, request);
    const disk = this.options.directory.disk(object);
    if (disk === null) return { reason: 'this host does not have its record' };
    // An attempt that cannot succeed would delay the start of the VM by seconds.
    const access = objectAccessibility(disk, this.options.isReachable);
    if (!access.accessible) return { reason: access.text };
    try {
      return await this.export(record, object, request);
    } catch (error) {
      if (isError(error, 'fenced')) throw error;
      return { reason: asHoldfastError(error).message };
    }
  }

  /** Exports a disk without opening it. Rejects if this host could not open it now, even with the lock. */
  async park(record: NamespaceRecord, name: string): Promise<ParkedExport> {
    const { directory, isReachable, dataPlane, socketPath } = this.options;
    const object = record.disks.find((one) => diskName(record, one) === name);
    const disk = object === undefined ? null : directory.disk(object);
    if (disk === null) throw new HoldfastError('inaccessible', `it has no record of ${name}`);
    const access = objectAccessibility(disk, isReachable);
    if (!access.accessible) throw new HoldfastError('inaccessible', access.text);
    const base = baseOfQcow2(record, name);
    const shape = {
      object: disk.id,
      beside: baseObjectOf(record, name),
      sizeBytes: recordedChain(record, disk.id)?.sizeBytes ?? disk.sizeBytes,
      canUnmap: disk.blueprint.thick !== true,
      ...(base && { layerOfBytes: base.sizeBytes }),
    };
    return dataPlane.park(shape, exportOf(record, name, socketPath(record.vm, name), false));
  }

  /** The VM's record as it is now: disks are added and removed while others are open. */
  current(record: NamespaceRecord): NamespaceRecord {
    return this.options.directory.namespace(record.vm) ?? record;
  }

  /** Undefined if the disk has no gaps. Only the holder of the VM's lock may rely on it. */
  gapsOf(record: NamespaceRecord, name: string): GapSource | undefined {
    const gaps = gapsInRecord(this.current(record), name);
    if (gaps.length === 0) return undefined;
    return { gaps, socket: this.options.socketPath(record.vm, sourceSocketName(name)) };
  }

  /** Reads the current record, because the user may have made the disk optional since it was opened. */
  isOptional(record: NamespaceRecord, object: ObjectId): boolean {
    const { optional } = this.current(record);
    return optional?.includes(object) === true;
  }

  private async export(
    record: NamespaceRecord,
    object: ObjectId,
    request: OpenRequest,
  ): Promise<DiskExport> {
    const { dataPlane, socketPath, space } = this.options;
    const name = diskName(record, object);
    const disk = await this.open(record, object, request);
    const gaps = this.gapsOf(record, name);
    const hadGaps = gaps !== undefined;
    const backing = { gaps, chainBytes: recordedChain(this.current(record), object)?.sizeBytes };
    const hadOverlays = backing.chainBytes !== undefined;
    const parked = request.parked?.get(name);
    if (parked !== undefined) {
      if (request.isCancelled?.() !== true) parked.attach(disk, backing);
      return { name, disk, server: parked.server, hadGaps, hadOverlays };
    }
    try {
      const only = request.only?.disk === name ? request.only : undefined;
      const path = only?.socket ?? socketPath(record.vm, name);
      const server = await dataPlane.serve(
        disk,
        {
          ...exportOf(this.current(record), name, path, only?.readOnly ?? false),
          isMetered: space.isMetered(object),
        },
        backing,
      );
      return { name, disk, server, hadGaps, hadOverlays };
    } catch (error) {
      await disk.close();
      throw error;
    }
  }

  /** A guest that was adopted at startup may have waited for a required disk for so long that the disk is considered
   * gone. The guest keeps waiting, but its other disks must be opened, or nobody would repair them. */
  private canRunWithout(record: NamespaceRecord, object: ObjectId, guestRuns: boolean): boolean {
    const { clock, timings } = this.options;
    if (this.isOptional(record, object)) return true;
    return guestRuns && clock.now() - this.startedAtMs >= timings.repairDelayMs;
  }

  /** The eviction of an unreachable replica needs a probe of this host's link. One that is sent now delays no restart. */
  private probeIfDegraded(object: ObjectId): void {
    const { directory, heartbeats, ownLink, clock } = this.options;
    const record = directory.disk(object);
    const replicas = record === null ? [] : components(record.blueprint);
    if (replicas.every(({ host }) => heartbeats.isReachable(host))) return;
    ownLink.confirm(clock.now(), () => {});
  }
}

/** The disk of which this object is a qcow2 layer, if it is one. */
export function baseOfQcow2(
  record: NamespaceRecord,
  name: string,
): ObjectDisk | RbdDisk | undefined {
  const { disks = [] } = specOf(record);
  const layer = objectDisks(disks).find((one) => one.name === name);
  if (layer === undefined || layerIn(record, name) !== 'qcow2') return undefined;
  return [...objectDisks(disks), ...rbdDisks(disks)].find((one) => one.name === layer.of);
}

function exportOf(
  record: NamespaceRecord,
  name: string,
  path: string,
  readOnly: boolean,
): ExportOptions {
  const layer = layerIn(record, name);
  const isFlash = name === efivarsName;
  // An overlay is written only through its chain.
  return { path, exportName: name, readOnly: readOnly || layer === 'overlay', isFlash, layer };
}
