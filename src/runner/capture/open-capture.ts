// One capture, from the opening of its disks until its exports are closed. See docs/internals/protocols/capture.md.

import type {
  CapturedDisk,
  CaptureRequest,
  ConsistencyReport,
  VmCapture,
} from '../../model/capture/capture.ts';
import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { chainOf, withoutSnapshots } from '../../model/snapshots/chain.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import {
  type DiskSpec,
  hardDisks,
  isObjectDisk,
  isScratch,
  objectDisks,
  type VmSpec,
} from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import { isIoError } from '../../ports/nbd/client.ts';
import type { DiskReader } from '../../storage/api/local-nbd.ts';
import type { BackendOf } from '../backends/backend.ts';
import type { RunnerContext } from '../context.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';
import { ClusterSet } from './cluster-set.ts';
import { DamagedClusters } from './damaged-clusters.ts';
import { GuestInstant, type WhileHeld } from './guest-instant.ts';
import { CaptureScope } from './scope.ts';

const changesContext = 'qemu:dirty-bitmap:changes';
const leasePollMs = 100;

export class OpenCapture extends CaptureScope {
  readonly #backendOf: BackendOf;
  readonly #request: CaptureRequest;
  readonly #unchangedSince: string | null;
  #instant: GuestInstant | null = null;
  readonly #verifications = new Mutex();

  constructor(
    context: RunnerContext,
    backendOf: BackendOf,
    held: SnapshotVm,
    request: CaptureRequest,
    unchangedSince: string | null,
  ) {
    super(context, held);
    this.#backendOf = backendOf;
    this.#request = request;
    this.#unchangedSince = unchangedSince;
  }

  async open(whileHeld: WhileHeld): Promise<Omit<VmCapture, 'close'>> {
    const { objects, running, vm } = this.held;
    const spec = withoutSnapshots(objects.spec);
    const chains = await this.#openObjects(spec);
    const wanted = spec.disks.filter((disk) => !isObjectDisk(disk) || chains.has(disk.name));
    /** The readers that are opened while the guest is held. */
    const early = new Map<string, DiskReader>();
    let report = reportWithoutGuest(objects.spec);
    let takenAt = this.context.clock.wallTime();
    const guest = running?.entry.guest;
    if (guest?.copyBeforeWrite !== undefined) {
      const names = hardDisks(wanted).map((disk) => disk.name);
      const written = names.filter((disk) => guest.disks?.includes(disk) !== false);
      this.#instant = new GuestInstant(this, guest, guest.copyBeforeWrite);
      const atInstant = async (): Promise<void> => {
        takenAt = this.context.clock.wallTime();
        for (const state of objectDisks(wanted).filter(isFirmwareState)) {
          early.set(state.name, inMemory(await objects.readAll(state)));
        }
      };
      report = await this.#instant.take(written, whileHeld, atInstant, () =>
        objects.unlessOver(
          this.#readDamaged(
            wanted.filter(({ name }) => written.includes(name)),
            chains,
            early,
          ),
        ),
      );
    }
    // Only now: whoever reads a layer caches its tables, which the guest has flushed at the instant.
    const disks: CapturedDisk[] = [];
    for (const disk of wanted) {
      const opening =
        early.get(disk.name) ?? this.#backendOf(disk).read(this, chains.get(disk.name) ?? []);
      disks.push(await this.#serve(disk, await objects.unlessOver(Promise.resolve(opening))));
    }
    const verify = () => this.#verify();
    return { vm, spec, takenAt, disks, ...report, broken: this.broken, verify };
  }

  /** Never rejects: without the bitmap, the next consumer reads everything. */
  async keep(name: string): Promise<void> {
    const { trackFor } = this.#request;
    if (trackFor === undefined || this.failure !== null) return;
    await this.#instant?.keep(trackFor, name).catch((error: unknown) => {
      this.context.log.warn(`${this.held.name}: its changes are not tracked: ${String(error)}`);
    });
  }

  override async close(): Promise<void> {
    await super.close();
    await this.#verifications.idle();
  }

  /** By the name of each disk of the store that is part of the capture. */
  async #openObjects(spec: VmSpec) {
    const { objects } = this.held;
    const chains = new Map<string, ServedObject[]>();
    for (const disk of objectDisks(spec.disks).filter((one): boolean => !isScratch(one))) {
      try {
        const chain: ServedObject[] = [];
        for (const name of chainOf(objects.spec, disk.name)) {
          chain.push(await objects.open(name));
        }
        chains.set(disk.name, chain);
      } catch (error) {
        if (disk.required !== false || !isError(error, 'inaccessible')) throw error;
      }
    }
    return chains;
  }

  /** For the disks that are known to have unreadable blocks. Adds their readers to `readers`. */
  async #readDamaged(
    disks: readonly DiskSpec[],
    chains: ReadonlyMap<string, readonly ServedObject[]>,
    readers: Map<string, DiskReader>,
  ): Promise<Map<string, DamagedClusters>> {
    const { storage, clock } = this.context;
    const reports = storage.objects(this.held.vm).flatMap((one) => one.unreadableInGuest ?? []);
    const damaged = new Map<string, DamagedClusters>();
    for (const disk of disks) {
      const ranges = reports.flatMap((one) => (one.disk === disk.name ? one.ranges : []));
      if (ranges.length === 0) continue;
      const live = await this.#backendOf(disk).read(this, chains.get(disk.name) ?? []);
      const clusters = new DamagedClusters();
      await clusters.keep(live, ranges, clock);
      readers.set(disk.name, live);
      damaged.set(disk.name, clusters);
    }
    return damaged;
  }

  async #serve(disk: DiskSpec, live: DiskReader): Promise<CapturedDisk> {
    const { name } = disk;
    const { trackFor } = this.#request;
    const reader = this.#instant?.readerOf(name, live) ?? live;
    const tracked = trackFor === undefined ? null : await this.#instant?.changesOf(name, trackFor);
    const { sizeBytes } = reader;
    // Files and RBD images can be written without the lock.
    const since = isObjectDisk(disk) ? this.#unchangedSince : null;
    const known = since === null ? tracked : { since, clusters: new ClusterSet(sizeBytes) };
    const address = { socket: this.newSocket(), exportName: name };
    const failed = (error: unknown): never => {
      if (isObjectDisk(disk) && isIoError(error)) throw error; // the consumer names the block, or skips it
      const { code, message } = asHoldfastError(error, 'disk-error');
      const own = new HoldfastError(code, `${name} cannot be read: ${message}`, { hint: '' });
      this.fail(own);
      throw new HoldfastError('unreachable', own.message);
    };
    const server = await this.context.nbd.serve(address, {
      sizeBytes,
      read: (offset, length) => reader.read(offset, length).catch(failed),
      zeroBytes: (offset, length) => reader.zeroBytes(offset, length).catch(failed),
      ...(known && {
        changes: { context: changesContext, runAt: (...range) => known.clusters.runAt(...range) },
      }),
    });
    this.own(server);
    const changes = known ? { since: known.since, context: changesContext } : null;
    return { name, sizeBytes, ...address, changes };
  }

  #verify(): Promise<void> {
    const { objects } = this.held;
    return this.#verifications.run(async () => {
      try {
        if (this.failure === null && !this.isClosed) {
          await objects.unlessOver(this.#instant?.assertPreserved() ?? this.#untilLeased());
          objects.assertWanted();
        }
      } catch (error) {
        this.fail(asHoldfastError(error));
      }
      if (this.failure !== null) throw this.failure;
      if (this.isClosed) throw new HoldfastError('stopped', 'The view was closed');
    });
  }

  /** Files and RBD images can be read without a lease. Only a valid one proves that no other host has started the VM. */
  async #untilLeased(): Promise<void> {
    const { storage, clock } = this.context;
    while (storage.leaseDeadline(this.held.vm) === null && !this.isClosed) {
      await pause(clock, leasePollMs);
    }
  }
}

/** The file systems of a suspended VM are still mounted. */
function reportWithoutGuest({ disks }: VmSpec): ConsistencyReport {
  return disks.some((disk) => 'checkpoint' in disk)
    ? { consistency: 'crash', consistencyNote: 'the VM is suspended' }
    : { consistency: 'offline', consistencyNote: null };
}

function inMemory(bytes: Uint8Array): DiskReader {
  return {
    sizeBytes: bytes.length,
    read: async (offset, length) => bytes.slice(offset, offset + length),
    zeroBytes: async () => 0,
  };
}
