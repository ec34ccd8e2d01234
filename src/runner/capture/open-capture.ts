// One capture, from the opening of its disks until its exports are closed. See docs/internals/protocols/capture.md.

import {
  type CapturedDisk,
  type CaptureRequest,
  type ConsistencyReport,
  type VmCapture,
} from '../../model/capture/capture.ts';
import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { withoutSnapshots } from '../../model/snapshots/chain.ts';
import { isExcluded } from '../../model/vm/disk-settings.ts';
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
import type { DiskSource, OpenSource } from '../../storage/api/transfers.ts';
import type { BackendOf } from '../backends/backend.ts';
import type { CaptureChanges } from '../changes/capture-changes.ts';
import type { RunnerContext } from '../context.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';
import { type Damaged, GuestInstant, type WhileHeld } from './guest-instant.ts';
import type { LinkSnapshot } from './link-snapshot.ts';
import { CaptureScope } from './scope.ts';

const changesContext = 'qemu:dirty-bitmap:changes';
const leasePollMs = 100;

export class OpenCapture extends CaptureScope {
  readonly #backendOf: BackendOf;
  /** Null: its consumer tracks no changes. */
  readonly #changes: CaptureChanges | null;
  readonly #isReadOnce: boolean | undefined;
  #instant: GuestInstant | null = null;
  readonly #verifications = new Mutex();

  constructor(
    context: RunnerContext,
    backendOf: BackendOf,
    held: SnapshotVm,
    changes: CaptureChanges | null,
    isReadOnce: boolean | undefined,
  ) {
    super(context, held);
    this.#backendOf = backendOf;
    this.#changes = changes;
    this.#isReadOnce = isReadOnce;
  }

  /** The disks of `link` are not served: it takes their RBD snapshots at the same instant. */
  async open(
    whileHeld: WhileHeld,
    link: LinkSnapshot | null,
    { onlyDisk, skipsExcluded }: Pick<CaptureRequest, 'onlyDisk' | 'skipsExcluded'>,
  ): Promise<Omit<VmCapture, 'close'>> {
    const { objects, running, vm } = this.held;
    const spec = withoutSnapshots(objects.spec);
    const asked = spec.disks.filter(
      (disk) => disk.name === (onlyDisk ?? disk.name) && !(skipsExcluded && isExcluded(disk)),
    );
    const chains = await this.#openObjects(asked);
    const parents = link?.parents;
    const wanted = asked.filter((disk) =>
      isObjectDisk(disk) ? chains.has(disk.name) : parents?.[disk.name] === undefined,
    );
    await link?.prepare();
    /** The disks that are opened, and those that are read, while the guest is held. */
    const early = new Map<string, OpenSource>();
    const inMemory = new Map<string, DiskSource>();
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
          inMemory.set(state.name, { kind: 'bytes', bytes: await objects.readAll(state) });
        }
        await link?.take();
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
    } else await link?.take();
    await link?.complete();
    // Only now: whoever reads a layer caches its tables, which the guest has flushed at the instant.
    const disks: CapturedDisk[] = [];
    for (const disk of wanted) {
      const opening = early.get(disk.name) ?? this.#open(disk, chains, inMemory.get(disk.name));
      disks.push(await this.#serve(disk, await objects.unlessOver(Promise.resolve(opening))));
    }
    const verify = () => this.#verify();
    return { vm, spec, takenAt, disks, parents, ...report, broken: this.broken, verify };
  }

  /** Never rejects: without the bitmap, the next consumer reads everything. */
  async keep(name: string): Promise<void> {
    if (this.failure === null) await this.#changes?.keep(name);
  }

  override async close(): Promise<void> {
    await super.close();
    await this.#verifications.idle();
  }

  /** By the name of each disk of the store that is part of the capture. */
  async #openObjects(disks: readonly DiskSpec[]) {
    const { objects } = this.held;
    const chains = new Map<string, ServedObject[]>();
    for (const disk of objectDisks(disks).filter((one): boolean => !isScratch(one))) {
      try {
        chains.set(disk.name, await objects.openChain(disk.name));
      } catch (error) {
        if (disk.required !== false || !isError(error, 'inaccessible')) throw error;
      }
    }
    return chains;
  }

  async #open(
    disk: DiskSpec,
    chains: ReadonlyMap<string, readonly ServedObject[]>,
    given?: DiskSource,
  ): Promise<OpenSource> {
    const live = given ?? (await this.#backendOf(disk).source(this, chains.get(disk.name) ?? []));
    return this.own(
      await (this.#instant?.open(disk.name, live) ?? this.context.transfers.open(live)),
    );
  }

  /** For the disks that are known to have unreadable blocks. Adds their readers to `readers`. */
  async #readDamaged(
    disks: readonly DiskSpec[],
    chains: ReadonlyMap<string, readonly ServedObject[]>,
    readers: Map<string, OpenSource>,
  ): Promise<Damaged> {
    const { storage } = this.context;
    const reports = storage.objects(this.held.vm).flatMap((one) => one.unreadableInGuest ?? []);
    const damaged = new Map<string, readonly number[]>();
    for (const disk of disks) {
      const ranges = reports.flatMap((one) => (one.disk === disk.name ? one.ranges : []));
      if (ranges.length === 0) continue;
      const reader = await this.#open(disk, chains);
      readers.set(disk.name, reader);
      damaged.set(disk.name, await reader.keepDamaged(ranges));
    }
    return damaged;
  }

  async #serve(disk: DiskSpec, reader: OpenSource): Promise<CapturedDisk> {
    const { name } = disk;
    const { sizeBytes } = reader;
    const tracked = (await this.#changes?.of(disk, sizeBytes)) ?? null;
    const known = typeof tracked === 'string' ? null : tracked;
    const address = { socket: this.newSocket(), exportName: name };
    const onError = (error: HoldfastError): HoldfastError => {
      if (isObjectDisk(disk) && isIoError(error)) return error; // the consumer names the block, or skips it
      const text = `${name} cannot be read: ${error.message}`;
      this.fail(new HoldfastError(error.code, text, { hint: '' }));
      return new HoldfastError('unreachable', text);
    };
    const bitmap = known ? { context: changesContext, clusters: known.clusters.pages } : undefined;
    await reader.serve({ address, changes: bitmap, isReadOnce: this.#isReadOnce, onError });
    const preservedSocket = this.#instant?.preservedSocketOf(name);
    const changes = known ? { since: known.since, context: changesContext } : null;
    return {
      name,
      sizeBytes,
      ...address,
      changes,
      ...(preservedSocket && { preservedSocket }),
      ...(typeof tracked === 'string' && { whyUnknown: tracked }),
    };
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
