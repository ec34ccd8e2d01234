// An open disk, held by its only writer: the holder of its VM's lock. Opening a disk puts the writer's fence into the
// record and into every in-sync component; from then on the disk serves reads and writes. `in-sync-set.ts` evicts and
// adds replicas, `resync.ts` brings them up to date, and `layout-changes.ts` and `restriping.ts` change the layout.
//
// The record changes only through the object's register, under the fence. Before a write is acknowledged without a
// replica, that replica has left the record's in-sync set.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { ComponentId, HostId, ObjectId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import { InFlight } from '../../model/primitives/in-flight.ts';
import {
  type Blueprint,
  type Component,
  type DiskRecord,
  type Fence,
  isUnopenable,
  type PartialReplica,
} from '../../model/record.ts';
import { settlesWithin } from '../../ports/clock.ts';
import { sumProgress } from '../api/progress.ts';
import { type Done, type ReadDone, type ZeroOptions } from '../block/block-device.ts';
import { isDamage } from '../block/messages.ts';
import { nameSuffix } from '../block/orphans.ts';
import type { Range } from '../block/piece-map.ts';
import { type Survey, unsurveyed } from '../block/range-lists.ts';
import { type OpenedReplicas, openReplicas } from '../mirror/open-replicas.ts';
import { createRangeLocks } from '../mirror/range-locks.ts';
import type { Replica } from '../mirror/replica.ts';
import { mayBeInSet } from '../mirror/replica-states.ts';
import { toAll } from '../mirror/to-all.ts';
import { DiskAudit } from './audit.ts';
import { LayoutBuilder } from './build-layout.ts';
import { DiskState, stopped } from './disk-state.ts';
import { DiskGrowth } from './grow.ts';
import { InSyncSet } from './in-sync-set.ts';
import { LayoutChanges } from './layout-changes.ts';
import type {
  DiskOptions,
  DiskResync,
  FillProgress,
  OpenDisk,
  ReplicaMove,
  RetiredReview,
} from './open-disk.ts';
import { Partials } from './partial/partials.ts';
import { Quiesce } from './quiesce.ts';
import { RecordChanges } from './record-changes.ts';
import { opened } from './record-steps.ts';
import { moveReplica } from './replica-move.ts';
import { Restriping } from './restriping.ts';
import { Resyncer } from './resync.ts';
import { isOutOfSpace, reviewRetired } from './retired-review.ts';

const refusedPauseMs = 500;

/** `isRefused`: see `Written`. */
type Landed = (isRefused: boolean) => void;
type Submit = (landed: Landed) => void;

/** Opens the disk. Rejects with `fenced`, `inaccessible`, or the error of the record's change. */
export async function openDisk(options: DiskOptions): Promise<OpenDisk> {
  const disk = new Disk(options);
  try {
    if ((await disk.open()) !== 'again') return disk;
  } catch (error) {
    disk.abandon();
    throw error;
  }
  disk.abandon();
  return openDisk(options);
}

class Disk implements OpenDisk {
  readonly object: ObjectId;
  private readonly state: DiskState;
  private readonly changes: RecordChanges;
  private readonly inSync: InSyncSet;
  private readonly resyncer: Resyncer;
  private readonly builder: LayoutBuilder;
  private readonly layoutChanges: LayoutChanges;
  private readonly restriping: Restriping;
  private readonly quiesce: Quiesce;
  private readonly audits: DiskAudit;
  private readonly partials: Partials;
  private namesIssued = 0;
  /**
   * Keeps writes that the device of the last replica refused, and later writes that overlap them, in order of arrival.
   */
  private readonly order = createRangeLocks();
  private refused = 0;
  /** First attempts of changes. A change that is refused takes its place in `order` before its first attempt ends. */
  private attempts = new InFlight();

  constructor(options: DiskOptions) {
    this.object = options.object;
    this.state = new DiskState(options);
    const { state } = this;
    const changes = new RecordChanges(state);
    this.changes = changes;
    const schedulePoll = () => this.resyncer.schedulePoll();
    this.inSync = new InSyncSet(state, changes, {
      fenced: () => this.abandon(),
      absent: schedulePoll,
    });
    changes.onFree = () => this.inSync.removeFailing();
    this.resyncer = new Resyncer(state, this.inSync, () => this.partials);
    this.builder = new LayoutBuilder(state, this.inSync, schedulePoll);
    this.partials = new Partials({
      ...{ state, changes, inSync: this.inSync, builder: this.builder },
      onFenced: (replica) => this.inSync.onFault(replica, 'fenced', null),
    });
    state.onRecord = (record) => this.partials.noteRecord(record);
    this.quiesce = new Quiesce(state);
    this.audits = new DiskAudit(state, changes, this.inSync);
    this.layoutChanges = new LayoutChanges(state, changes, this.inSync, this.builder, schedulePoll);
    this.restriping = new Restriping(state, changes, this.builder, this.quiesce, this.resyncer);
  }

  /** `again`: the record has another in-sync set now, or a replica is back, so the disk has to be opened anew. */
  async open(): Promise<'again' | void> {
    const { state, object } = this;
    const { epoch, probe, change, guestRuns } = state.options;
    const record = await change(object, (current) => opened(current, epoch));
    state.fence = record.fence;
    probe.reached({ at: 'disk.fenced', object, epoch, open: record.fence.open });
    state.sizeBytes = record.sizeBytes;
    state.isProven = record.format === 2;
    state.unreadable.load(record);
    state.noteRecord(record);
    state.layout = this.builder.layout(record.blueprint, (id) =>
      record.inSync.includes(id) ? 'inSync' : 'absent',
    );
    state.io = state.layout.io;
    state.noteSurplus(replicaCount(record.policy));
    // An operator may have accepted a disk that could not be opened at all.
    const acceptFrom = isUnopenable(record) ? record.acceptFrom : undefined;
    const results = await this.openStripes(record, acceptFrom).catch(async (error: unknown) => {
      if (isDamage(error)) await this.audits.onUnopenable(record);
      throw error;
    });
    if (results === 'again') return results;
    if (results === 'lost') return this.inSync.writesLost();
    if (record.upToDate !== undefined) await this.inSync.admitClients();
    await this.inSync.dropFromRecord(results.flatMap(({ unusable }) => unusable));
    const isAnyLost = results.some(({ mayHaveLost }) => mayHaveLost);
    // Must come before the first flush: after a flush the components would not report the loss to the next writer.
    if (isAnyLost && guestRuns) return this.inSync.writesLost();
    if (record.partials !== undefined) await this.partials.dropUnusable(acceptFrom !== undefined);
    for (const [stripe, result] of results.entries())
      this.resyncer.reconcile(state.mirror(stripe), result);
    this.partials.begin();
    // The loss is settled, because no guest runs that saw the lost writes. After a flush the components stop reporting
    // it.
    if (isAnyLost) for (const mirror of state.mirrors) mirror.flush(() => {});
    this.resyncer.begin();
    state.unreadable.recheck();
    state.options.budget.guests.disks.add(state.load);
    probe.reached({ at: 'disk.opened', object, epoch, hasClient: !state.options.isOnlyRepair });
  }

  /** A stripe without a usable in-sync replica may have a partial one. See `Partials.mergeBeforeOpening`.
   * A damaged replica is mended only if no merge is possible, because mending may lose blocks. */
  private async openStripes(
    record: DiskRecord,
    acceptFrom: HostId | undefined,
  ): Promise<OpenedReplicas[] | 'again' | 'lost'> {
    const { state, partials } = this;
    const { mirrors, options, isProven } = state;
    if (record.partials === undefined)
      return Promise.all(
        mirrors.map((mirror) => openReplicas(mirror, options, isProven, { acceptFrom })),
      );
    await partials.open(record);
    const open = async (stripe: number, isOutranked: boolean): Promise<OpenedReplicas> => {
      const remedy = { acceptFrom, isOutranked };
      const opened = await openReplicas(state.mirror(stripe), options, isProven, remedy);
      partials.assertNotNewer(stripe);
      return opened;
    };
    const outcomes = await Promise.allSettled(mirrors.map((_, stripe) => open(stripe, true)));
    const results: OpenedReplicas[] = [];
    for (const [stripe, outcome] of outcomes.entries()) {
      if (outcome.status === 'fulfilled') results.push(outcome.value);
      else if (!isError(outcome.reason, 'inaccessible')) throw outcome.reason;
      else {
        const merge = await partials.mergeBeforeOpening(stripe);
        if (merge !== 'impossible') return merge;
        if (!isDamage(outcome.reason)) throw outcome.reason as Error;
        results.push(await open(stripe, false));
      }
    }
    return results;
  }

  get fence(): Fence {
    return this.state.fence;
  }

  get sizeBytes(): number {
    return this.state.sizeBytes;
  }

  get canUnmap(): boolean {
    return this.state.layout.blueprint.thick !== true;
  }

  read(offset: number, length: number, done: ReadDone): void {
    const { state } = this;
    if (state.isClosed) return done(stopped(), new Uint8Array(0));
    if (this.quiesce.isActive) return this.quiesce.defer(() => this.read(offset, length, done));
    state.load.began(length, true);
    state.io.read(offset, length, (error, bytes) => {
      state.load.ended(length, true);
      if (!state.isSuspended) done(error, bytes);
    });
  }

  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void {
    const { state } = this;
    if (state.isClosed) return done(0);
    if (this.quiesce.isActive)
      return this.quiesce.defer(() => this.emptyBytes(offset, length, done));
    state.io.emptyBytes(offset, length, (bytes) => {
      if (!state.isSuspended) done(bytes);
    });
  }

  async survey(range: Range): Promise<Survey> {
    const { state } = this;
    if (state.isClosed || this.quiesce.isActive) return unsurveyed;
    const found = await new Promise<Survey>((done) => state.io.survey(range, done));
    return state.isSuspended ? unsurveyed : found;
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    if (this.state.isClosed) return done(stopped());
    if (this.quiesce.isActive)
      return this.quiesce.defer(() => this.write(offset, bytes, fua, done));
    const submit = (landed: Landed) =>
      this.state.io.write(offset, bytes, fua, this.request(landed, bytes.length));
    this.change(offset, bytes.length, submit, done);
  }

  zero(offset: number, length: number, how: ZeroOptions, done: Done): void {
    if (this.state.isClosed) return done(stopped());
    if (this.quiesce.isActive)
      return this.quiesce.defer(() => this.zero(offset, length, how, done));
    const submit = (landed: Landed) =>
      this.state.io.zero(offset, length, how, this.request(landed));
    this.change(offset, length, submit, done);
  }

  flush(done: Done): void {
    if (this.state.isClosed) return done(stopped());
    if (this.quiesce.isActive) return this.quiesce.defer(() => this.flush(done));
    this.state.io.flush(this.request(() => done(null)));
  }

  checkpoint(done: () => void): void {
    const { state } = this;
    if (state.isClosed || state.isSuspended) return;
    if (this.quiesce.isActive) return this.quiesce.defer(() => this.checkpoint(done));
    // While the layout changes, only a flush of the whole disk reaches both layouts and holds up their swap.
    if (state.target !== null) return this.flush((error) => void (error ?? done()));
    const flushes = new InFlight();
    for (const mirror of state.mirrors.filter(({ isDirty }) => isDirty)) {
      flushes.began();
      mirror.checkpoint(() => flushes.ended());
    }
    flushes.idle(() => void (state.isSuspended || done()));
  }

  verify(component: ComponentId, offset: number): void {
    if (this.state.isClosed) return;
    for (const mirror of this.state.mirrors) {
      const replica = mirror.replicas.find((one) => one.component.id === component);
      if (replica !== undefined) mirror.verify(replica, offset);
    }
    this.partials.onBadBlock(component);
  }

  async audit(acceptFrom?: HostId): Promise<void> {
    if (!this.state.isClosed) await this.audits.run(acceptFrom);
  }

  reviewRetired(review: RetiredReview): Promise<void> {
    return reviewRetired(this.state, this.changes, review);
  }

  resync(): DiskResync | null {
    const { target, resyncs, isSuspended } = this.state;
    if (isSuspended || (resyncs.size === 0 && target === null)) return null;
    const meters = [...resyncs.values(), target].flatMap((one) => one?.meter ?? []);
    const progress = sumProgress(meters.map((meter) => meter.get()));
    if (progress === null) return null;
    const filled = target?.replicas.filter((replica) => replica.state !== 'absent') ?? [];
    const components = [...resyncs.keys(), ...filled.map(({ component }) => component.id)];
    const steps = meters.reduce((sum, meter) => sum + meter.steps, 0);
    return { ...progress, components, steps };
  }

  get isDirty(): boolean {
    return this.state.mirrors.some((mirror) => mirror.isDirty);
  }

  fillProgress(): FillProgress | null {
    const { target } = this.state;
    return target === null ? null : { next: target.layout.blueprint };
  }

  newSuffix(): string {
    this.namesIssued += 1;
    return nameSuffix(this.state.fence, this.namesIssued);
  }

  async probeReplicas(): Promise<boolean> {
    const isInSyncSet = ({ state }: Replica) => mayBeInSet(state);
    // Do not probe a replica that no other could replace: the result would be of no use, and the replica may still be
    // readable.
    const inSyncSet = this.state.replicas.filter(
      (replica) => isInSyncSet(replica) && this.state.others(replica).some(isInSyncSet),
    );
    const probe = (replica: Replica) => new Promise<boolean>((resolve) => replica.probe(resolve));
    return (await Promise.all(inSyncSet.map(probe))).every((isAlive) => isAlive);
  }

  refusedReplicas(): ComponentId[] {
    const refused = this.state.replicas.filter(
      ({ facts }) => facts.doubts.refusedAtMs !== undefined,
    );
    return refused.map(({ component }) => component.id);
  }

  waitsForSpace(): boolean {
    return this.state.replicas.some(
      (one) => one.state === 'inSync' && isOutOfSpace(this.state, one),
    );
  }

  async stopFilling(component: ComponentId): Promise<void> {
    const { state } = this;
    const all = [...state.replicas, ...(state.target?.replicas ?? [])];
    const replica = all.find((one) => one.component.id === component);
    if (replica?.state === 'absent') state.noteWriteRejected(replica);
    if (replica?.state !== 'syncing') return;
    const text = `a device of ${replica.component.host} has run short of space`;
    this.inSync.onFault(replica, 'silent', new HoldfastError('disk-full', text));
  }

  async assertReplaceable(old: ComponentId): Promise<void> {
    this.layoutChanges.replaceable(old);
  }

  replaceReplica(old: ComponentId, added: Component): Promise<void> {
    return this.layoutChanges.replaceReplica(old, added);
  }

  async baseForPartial(
    stripe: number,
    candidates: readonly ComponentId[],
  ): Promise<ComponentId | null> {
    return this.partials.chooseBase(stripe, candidates);
  }

  addPartial(added: PartialReplica): Promise<void> {
    return this.partials.add(added);
  }

  removePartial(partial: ComponentId, why: string): Promise<void> {
    return this.partials.remove(partial, why);
  }

  moveReplica(move: ReplicaMove): Promise<boolean> {
    return this.layoutChanges.alone(() => moveReplica(this.state, this.changes, move));
  }

  addMirror(stripes: readonly Component[]): Promise<void> {
    return this.layoutChanges.addMirror(stripes);
  }

  addSuccessor(old: ComponentId, added: Component): Promise<void> {
    return this.layoutChanges.addSuccessor(old, added);
  }

  removeMirror(gone: ReadonlySet<ComponentId>): Promise<void> {
    return this.layoutChanges.removeMirror(gone);
  }

  async grow(sizeBytes: number, isOvercommitted: boolean): Promise<void> {
    if (sizeBytes <= this.sizeBytes) return;
    await this.restriping.giveWayToGrowth();
    const growth = new DiskGrowth(this.state, this.changes, sizeBytes);
    await this.layoutChanges.alone(() => growth.run(isOvercommitted));
  }

  async restripe(target: Blueprint, makeComponents: () => Promise<void>): Promise<void> {
    this.layoutChanges.assertNone();
    await this.restriping.begin(target, makeComponents);
  }

  async abortLayoutChange(target: Blueprint, reason: string): Promise<void> {
    const filling = this.state.target;
    if (filling === null) await this.restriping.forget(target);
    else this.restriping.abort(filling, reason);
  }

  async close(): Promise<void> {
    const { state } = this;
    if (state.isClosed) return;
    state.isClosed = true;
    this.resyncer.end();
    const { gate, clock, timings } = state.options;
    if (gate.isOpen() && !state.isSuspended) {
      const timeoutMs = timings.componentTimeoutMs;
      const idle = new Promise<void>((resolve) => state.io.idle(() => resolve()));
      // After a checkpoint the next writer has nothing to reconcile. That is not worth a long wait.
      const checkpoint = (done: () => void) =>
        toAll(state.mirrors, (mirror, next) => mirror.close(next), done);
      if (await settlesWithin(clock, timeoutMs, idle))
        await settlesWithin(clock, timeoutMs / 4, new Promise<void>(checkpoint));
      if (!state.unreadable.isSaved)
        await settlesWithin(clock, timeoutMs / 4, state.unreadable.save());
    }
    this.abandon();
  }

  /** Stops at once, without waiting for requests in flight. */
  abandon(): void {
    const { state } = this;
    state.isClosed = true;
    this.resyncer.end();
    this.audits.end();
    this.partials.end();
    for (const replica of state.replicas) replica.end();
    state.target?.abort();
    state.options.budget.guests.disks.delete(state.load);
    this.quiesce.resume();
  }

  settled(then: () => void): void {
    const before = this.attempts;
    const after = new InFlight();
    this.attempts = after;
    after.began();
    before.idle(() => {
      then();
      this.state.options.clock.defer(() => after.ended());
    });
  }

  /** Submits a change, and has `retryInOrder` retry it if the device of the last replica refuses it. Between the
   * attempts nothing in the disk waits for the change, so its range can be copied to a device that accepts writes. */
  private change(offset: number, length: number, submit: Submit, done: Done): void {
    if (this.state.options.isOnlyRepair) return done(this.state.conflict('it is open for repair'));
    if (this.refused > 0) return this.retryInOrder(offset, length, submit, done, 0);
    const { attempts } = this;
    attempts.began();
    const landed = (isRefused: boolean) => {
      if (isRefused) this.retryInOrder(offset, length, submit, done, refusedPauseMs);
      else done(null);
      attempts.ended();
    };
    submit(landed);
  }

  /** Retries a change until the device of the last replica accepts it. Later changes that overlap it are done after it:
   * its client may have disconnected since, and the retry must not undo what another client writes. */
  private retryInOrder(
    offset: number,
    length: number,
    submit: Submit,
    done: Done,
    pauseMs: number,
  ): void {
    const { state, quiesce } = this;
    const { clock } = state.options;
    this.refused += 1;
    this.order.acquire(offset, length, true, (release) => {
      const over = (error: HoldfastError | null) => {
        this.refused -= 1;
        done(error);
        release();
      };
      const attempt = () => {
        if (state.isClosed) return clock.defer(() => over(stopped()));
        if (quiesce.isActive) return quiesce.defer(attempt);
        const landed = (isRefused: boolean) => {
          if (isRefused) clock.after(refusedPauseMs, attempt);
          else over(null);
        };
        submit(landed);
      };
      if (pauseMs > 0) clock.after(pauseMs, attempt);
      else attempt();
    });
  }

  /** Counts a client's request as load until it has landed, and passes on its result unless the disk is suspended. */
  private request(landed: Landed, bytes = 0): (isRefused?: boolean) => void {
    const { state } = this;
    state.load.began(bytes);
    return (isRefused = false) => {
      state.load.ended(bytes);
      if (!state.isSuspended) landed(isRefused);
    };
  }
}
