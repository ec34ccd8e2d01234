// Where open disks and their NBD exports run: in worker threads (`../workers/`), or on the thread of the caller.

import type { ObjectId, VmId } from '../../model/ids.ts';
import { emptyLayerImage } from '../../model/qcow2/layer-image.ts';
import type { RepairPriority } from '../../model/settings/repair-priority.ts';
import type { LayerKind } from '../../model/vm/snapshot.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Streams } from '../../ports/streams.ts';
import type { SpaceGrants } from '../api/space.ts';
import type { BlockDevice } from '../block/block-device.ts';
import { openDisk } from '../disk/disk.ts';
import type { DiskRequest, OpenDisk } from '../disk/open-disk.ts';
import type { LeaseHolder } from '../lock/holder.ts';
import { RepairBudget } from '../mirror/copy/repair-budget.ts';
import { type CallChain, ChainMember, callChain } from './chain-calls.ts';
import { DiskGaps, type GapSource } from './disk-gaps.ts';
import { LayerDevice } from './layer-device.ts';
import { createLeaseGates } from './lease-gates.ts';
import { type GrantSpace, MeteredDevice } from './metered-device.ts';
import {
  type DetachedClients,
  type MovableNbdServer,
  type NbdServer,
  serveNbd,
} from './nbd/server.ts';
import { ParkedDevice } from './parked-device.ts';
import { SelfFlushingDevice } from './self-flushing-device.ts';

export interface ExportOptions {
  readonly path: string;
  readonly exportName: string;
  readonly readOnly: boolean;
  /** The firmware's variables: they flush themselves, and read as zeros while they are parked. */
  readonly isFlash: boolean;
  /** The object holds a layer of this kind. */
  readonly layer?: LayerKind | undefined;
  /** Its writes wait for grants of space, until `setMetered` says otherwise. */
  readonly isMetered?: boolean;
  /** Set if the export comes from another worker. */
  readonly clients?: DetachedClients;
}

/** What the record says about an export when its disk has been opened. */
export interface Backing {
  readonly gaps?: GapSource | undefined;
  /** Set if the disk has overlays: its size. Requests then wait until it is linked to them. */
  readonly chainBytes?: number | undefined;
}

export interface ParkedExport<Server = NbdServer> {
  readonly server: Server;
  /** Passes the requests that have waited, and all later ones, to the disk. */
  attach(disk: OpenDisk, backing: Backing): void;
  /** For a qcow2 layer, which reads as an empty one until then. */
  holdReads(): Promise<void>;
}

export interface ParkedShape {
  readonly object: ObjectId;
  /** See `DiskOptions`. */
  readonly beside?: ObjectId | undefined;
  readonly sizeBytes: number;
  readonly canUnmap: boolean;
  /** Set for a qcow2 layer: the size of its disk. */
  readonly layerOfBytes?: number;
}

export interface DataPlane<Server = NbdServer> {
  /** Opens a disk behind the gate of this VM's lease. Rejects as `openDisk` does. */
  open(vm: VmId, options: DiskRequest): Promise<OpenDisk>;
  /** Exports a disk that `open` has returned. */
  serve(disk: OpenDisk, options: ExportOptions, backing: Backing): Promise<Server>;
  /** Exports a disk that is not open yet; see `ParkedDevice`. */
  park(shape: ParkedShape, options: ExportOptions): Promise<ParkedExport<Server>>;
  readonly callChain: CallChain;
}

interface ExportPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly streams: Streams;
}

/** Exports disks that are open on this thread. */
export function exportsHere(
  { clock, log, streams }: ExportPorts,
  grant: GrantSpace,
): Pick<DataPlane<MovableNbdServer>, 'serve' | 'park'> {
  const common = { clock, streams, log: log.child('nbd') };
  /** The devices between an export and its disk, which a parked export gets later. */
  const stackOf = ({ isFlash, layer, isMetered = false }: ExportOptions) => {
    const gaps = new DiskGaps(clock, streams);
    let metered: MeteredDevice | null = null;
    return {
      gaps,
      over(disk: OpenDisk, backing: Backing): ChainMember {
        metered = new MeteredDevice(disk, clock, grant, isMetered);
        let own: BlockDevice = isFlash ? new SelfFlushingDevice(metered, clock) : metered;
        if (layer === 'qcow2') own = new LayerDevice(metered);
        const member = new ChainMember(common, disk, gaps.over(own, backing.gaps));
        if (backing.chainBytes !== undefined) member.chain.wait(backing.chainBytes);
        return member;
      },
      setMetered(isNow: boolean): void {
        isMetered = isNow;
        metered?.setMetered(isNow);
      },
    };
  };
  return {
    async serve(disk, options, backing) {
      const { over, ...stack } = stackOf(options);
      const member = over(disk, backing);
      const server = await serveNbd({ ...options, ...common, ...stack, device: member.chain });
      member.servedBy(server);
      return server;
    },
    async park({ sizeBytes, canUnmap, layerOfBytes }, options) {
      const blank = options.isFlash ? new Uint8Array(0) : null;
      const preview = layerOfBytes === undefined ? blank : emptyLayerImage(layerOfBytes);
      const device = new ParkedDevice(sizeBytes, canUnmap, preview);
      const { over, ...stack } = stackOf(options);
      const server = await serveNbd({ ...options, ...common, ...stack, device });
      return {
        server,
        attach(disk, backing) {
          const member = over(disk, backing);
          member.servedBy(server);
          device.attach(member.chain);
        },
        holdReads: async () => device.endPreview(),
      };
    },
  };
}

export function inThisThread(
  holder: LeaseHolder,
  ports: ExportPorts,
  repairPriority: () => RepairPriority,
  space: SpaceGrants,
): DataPlane {
  const gateOf = createLeaseGates(holder);
  const budget = new RepairBudget(ports.clock, repairPriority);
  return {
    ...exportsHere(ports, async (request) => space.grant(request)),
    callChain: (servers, name, ...args) => callChain(servers, name, args) as never,
    open: (vm, options) => openDisk({ ...options, gate: gateOf(vm), budget }),
  };
}
