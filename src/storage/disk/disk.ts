// An open disk, held by its only writer: the holder of its VM's lock. Opening a disk puts the writer's fence into the
// record and into every in-sync component; from then on the disk serves reads and writes. `in-sync-set.ts` keeps the
// record true to what the components hold, `catch-up.ts` brings copies up to date, and `tree-changes.ts` and
// `restriping.ts` change the tree of copies.
//
// The record changes only through the object's register, under the fence. Before a write is acknowledged without a
// copy, the record says that the copy does not count.

import type { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, ObjectId } from '../../model/ids.ts';
import { InFlight } from '../../model/in-flight.ts';
import type { Blueprint, Component } from '../../model/record.ts';
import { together } from '../api/progress.ts';
import type { ZeroOptions } from '../block/block-device.ts';
import { nameSuffix } from '../block/orphans.ts';
import { takeCopies } from '../mirror/open-replicas.ts';
import { createRangeLocks } from '../mirror/range-locks.ts';
import type { Copy } from '../mirror/replica.ts';
import { TreeMaker } from './build-layout.ts';
import { DiskState, stopped } from './disk-state.ts';
import { InSyncSet } from './in-sync-set.ts';
import { TreeChanges } from './layout-changes.ts';
import type { DiskOptions, DiskResync, Filling, OpenDisk } from './open-disk.ts';
import { Hold } from './quiesce.ts';
import { RecordChanges } from './record-changes.ts';
import { opened } from './record-steps.ts';
import { Restriping } from './restriping.ts';
import { CatchUp } from './resync.ts';

const refusedPauseMs = 500;

type Done = (error: HoldfastError | null) => void;
/** `isRefused`: see `Written`. */
type Landed = (isRefused?: boolean) => void;
type Submit = (landed: Landed) => void;

/** Opens the disk. Rejects with `fenced`, `inaccessible`, or the error of the record's change. */
export async function openDisk(options: DiskOptions): Promise<OpenDisk> {
  const disk = new Disk(options);
  try {
    await disk.open();
  } catch (error) {
    disk.abandon();
    throw error;
  }
  return disk;
}

class Disk implements OpenDisk {
  readonly object: ObjectId;
  private readonly state: DiskState;
  private readonly inSync: InSyncSet;
  private readonly catchUp: CatchUp;
  private readonly make: TreeMaker;
  private readonly treeChanges: TreeChanges;
  private readonly restriping: Restriping;
  private readonly hold: Hold;
  private namesGiven = 0;
  /** Keeps writes that the device of the last copy refused, and later writes that overlap them, in order of arrival. */
  private readonly order = createRangeLocks();
  private refused = 0;
  /** First attempts of changes. A change that is refused takes its place in `order` before its first attempt ends. */
  private attempts = new InFlight();

  constructor(options: DiskOptions) {
    this.object = options.object;
    this.state = new DiskState(options);
    const { state } = this;
    const changes = new RecordChanges(state);
    const look = () => this.catchUp.look();
    this.inSync = new InSyncSet(state, changes, {
      fenced: () => this.abandon(),
      absent: look,
    });
    changes.onFree = () => this.inSync.removeFailing();
    this.catchUp = new CatchUp(state, this.inSync);
    this.make = new TreeMaker(state, this.inSync, look);
    this.hold = new Hold(state);
    this.treeChanges = new TreeChanges(state, changes, this.inSync, this.make, look);
    this.restriping = new Restriping(state, changes, this.make, this.hold, this.catchUp);
  }

  async open(): Promise<void> {
    const { state, object } = this;
    const { epoch, probe, change, guestRuns } = state.options;
    const record = await change(object, (current) => opened(current, epoch));
    state.fence = record.fence;
    probe.reached({ at: 'disk.fenced', object, epoch, open: record.fence.open });
    state.sizeBytes = record.sizeBytes;
    state.tree = this.make.tree(record.blueprint, (id) =>
      record.inSync.includes(id) ? 'inSync' : 'absent',
    );
    state.io = state.tree.io;
    const taken = await Promise.all(
      state.mirrors.map((mirror) => takeCopies(mirror, state.options)),
    );
    await this.inSync.dropFromRecord(taken.flatMap(({ unusable }) => unusable));
    const isAnyLost = taken.some(({ mayHaveLost }) => mayHaveLost);
    // Must come before the first flush: after a flush the components would not report the loss to the next opening.
    if (isAnyLost && guestRuns) return this.inSync.writesLost();
    for (const [stripe, mirror] of state.mirrors.entries())
      this.catchUp.reconcile(mirror, taken[stripe]?.whole ?? []);
    // The loss is settled, because no guest runs that saw the lost writes. After a flush the components stop reporting
    // it.
    if (isAnyLost) for (const mirror of state.mirrors) mirror.flush(() => {});
    this.catchUp.begin();
    probe.reached({ at: 'disk.opened', object, epoch });
  }

  get sizeBytes(): number {
    return this.state.sizeBytes;
  }

  get canUnmap(): boolean {
    return this.state.tree.blueprint.thick !== true;
  }

  read(
    offset: number,
    length: number,
    done: (error: HoldfastError | null, bytes: Uint8Array) => void,
  ): void {
    const { state } = this;
    if (state.isClosed) return done(stopped(), new Uint8Array(0));
    if (this.hold.isOn) return this.hold.keep(() => this.read(offset, length, done));
    state.load.began();
    state.io.read(offset, length, (error, bytes) => {
      state.load.ended();
      if (!state.isMute) done(error, bytes);
    });
  }

  write(
    offset: number,
    bytes: Uint8Array,
    fua: boolean,
    done: (error: HoldfastError | null) => void,
  ): void {
    if (this.state.isClosed) return done(stopped());
    if (this.hold.isOn) return this.hold.keep(() => this.write(offset, bytes, fua, done));
    const submit = (landed: Landed) => this.state.io.write(offset, bytes, fua, landed);
    this.change(offset, bytes.length, submit, done);
  }

  zero(
    offset: number,
    length: number,
    how: ZeroOptions,
    done: (error: HoldfastError | null) => void,
  ): void {
    if (this.state.isClosed) return done(stopped());
    if (this.hold.isOn) return this.hold.keep(() => this.zero(offset, length, how, done));
    const submit = (landed: Landed) => this.state.io.zero(offset, length, how, landed);
    this.change(offset, length, submit, done);
  }

  flush(done: (error: HoldfastError | null) => void): void {
    if (this.state.isClosed) return done(stopped());
    if (this.hold.isOn) return this.hold.keep(() => this.flush(done));
    this.state.io.flush(this.request(() => done(null)));
  }

  verify(component: ComponentId, offset: number): void {
    if (this.state.isClosed) return;
    for (const mirror of this.state.mirrors) {
      const copy = mirror.copies.find((one) => one.component.id === component);
      if (copy !== undefined) mirror.verify(copy, offset);
    }
  }

  resync(): DiskResync | null {
    const { next, syncs, isMute } = this.state;
    if (isMute || (syncs.size === 0 && next === null)) return null;
    const meters = [...syncs.values(), next].flatMap((one) => one?.meter ?? []);
    const progress = together(meters.map((meter) => meter.get()));
    if (progress === null) return null;
    const filled = next?.copies.filter((copy) => copy.state !== 'absent') ?? [];
    const components = [...syncs.keys(), ...filled.map(({ component }) => component.id)];
    const steps = meters.reduce((sum, meter) => sum + meter.steps, 0);
    return { ...progress, components, steps };
  }

  get isDirty(): boolean {
    return this.state.mirrors.some((mirror) => mirror.isDirty);
  }

  filling(): Filling | null {
    const { next } = this.state;
    return next === null ? null : { next: next.tree.blueprint, regionsLeft: next.left };
  }

  newSuffix(): string {
    this.namesGiven += 1;
    return nameSuffix(this.state.fence, this.namesGiven);
  }

  async askCopies(): Promise<boolean> {
    const counts = ({ state }: Copy) => state !== 'absent' && state !== 'syncing';
    // Do not ask a copy that no other copy could replace: the answer would be of no use, and the copy may still be
    // readable.
    const counting = this.state.copies.filter(
      (copy) => counts(copy) && this.state.others(copy).some(counts),
    );
    const ask = (copy: Copy) => new Promise<boolean>((resolve) => copy.ask(resolve));
    return (await Promise.all(counting.map(ask))).every((isThere) => isThere);
  }

  wasRefused(component: ComponentId): boolean {
    const copy = this.state.copies.find((one) => one.component.id === component);
    return copy !== undefined && copy.refusedAtMs !== null;
  }

  assertReplaceable(old: ComponentId): void {
    this.treeChanges.replaceable(old);
  }

  replaceCopy(old: ComponentId, added: Component): Promise<void> {
    return this.treeChanges.replaceCopy(old, added);
  }

  addMirror(stripes: readonly Component[]): Promise<void> {
    return this.treeChanges.addMirror(stripes);
  }

  removeMirror(gone: ReadonlySet<ComponentId>): Promise<void> {
    return this.treeChanges.removeMirror(gone);
  }

  async restripe(next: Blueprint, makeComponents: () => Promise<void>): Promise<void> {
    this.treeChanges.assertNone();
    await this.restriping.begin(next, makeComponents);
  }

  async giveUpNext(next: Blueprint, reason: string): Promise<void> {
    const filling = this.state.next;
    if (filling === null) await this.restriping.forget(next);
    else this.restriping.giveUp(filling, reason);
  }

  async close(): Promise<void> {
    const { state } = this;
    if (state.isClosed) return;
    state.isClosed = true;
    this.catchUp.end();
    const { gate, clock, timings } = state.options;
    if (gate.isOpen() && !state.isMute) {
      await new Promise<void>((resolve) => {
        const limit = clock.after(timings.componentTimeoutMs, resolve);
        state.io.idle(() => {
          limit.cancel();
          resolve();
        });
      });
    }
    this.abandon();
  }

  /** Stops at once, without waiting for requests in flight. */
  abandon(): void {
    const { state } = this;
    state.isClosed = true;
    this.catchUp.end();
    for (const copy of state.copies) copy.end();
    state.next?.giveUp();
    this.hold.letGo();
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

  /** Submits a change, and has `insist` retry it if the device of the last copy refuses it. Between the attempts
   * nothing in the disk waits for the change, so its range can be copied to a place that takes writes. */
  private change(offset: number, length: number, submit: Submit, done: Done): void {
    if (this.refused > 0) return this.insist(offset, length, submit, done, 0);
    const { attempts } = this;
    attempts.began();
    const landed = (isRefused: boolean) => {
      if (isRefused) this.insist(offset, length, submit, done, refusedPauseMs);
      else done(null);
      attempts.ended();
    };
    submit(this.request(landed));
  }

  /**
   * Retries a change until the device of the last copy takes it. Later changes that overlap it are done after it: its
   * client may have disconnected since, and the retry must not undo what another client writes.
   */
  private insist(
    offset: number,
    length: number,
    submit: Submit,
    done: Done,
    pauseMs: number,
  ): void {
    const { state, hold } = this;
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
        if (hold.isOn) return hold.keep(attempt);
        const landed = (isRefused: boolean) => {
          if (isRefused) clock.after(refusedPauseMs, attempt);
          else over(null);
        };
        submit(this.request(landed));
      };
      if (pauseMs > 0) clock.after(pauseMs, attempt);
      else attempt();
    });
  }

  /** Counts a client's request as load until it has landed, and passes on its result unless the disk is mute. */
  private request(landed: (isRefused: boolean) => void): Landed {
    const { state } = this;
    state.load.began();
    return (isRefused = false) => {
      state.load.ended();
      if (!state.isMute) landed(isRefused);
    };
  }
}
