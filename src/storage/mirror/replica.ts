// One replica of a stripe as the disk's writer sees it: a link to a component that carries writes and flushes until
// they are acknowledged, across reconnects and daemon restarts.
//
// When a request fails, the component is reopened (same fence, new token), and `operation-queue.ts` resends everything
// that it has not acknowledged. A fault that persists, or is not transient, is reported to the disk, which decides through
// the object's register whether the replica stays in the in-sync set.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { limits, type Timings } from '../../model/limits.ts';
import type { Component, Fence } from '../../model/record.ts';
import { noPayload } from '../../peer/frame.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { type Clock, type Timer } from '../../ports/clock.ts';
import { type ReadDone, type ZeroOptions } from '../block/block-device.ts';
import type { Remains } from '../block/entries.ts';
import {
  type ComponentMessages,
  encodeRegions,
  type FenceComponent,
  type FenceResponse,
  isDamage,
  type MayBeRepair,
  type Stamp,
  type Versions,
} from '../block/messages.ts';
import type { RegionSet } from '../block/region-set.ts';
import { Durability } from './durability.ts';
import { type Marks, marksOf, noMarks } from './marks.ts';
import {
  lastReplicaRetryMs,
  type Operation,
  OperationQueue,
  type ReplicaLink,
} from './operation-queue.ts';
import { isBlockError, isRefusal, isTransient } from './replica-errors.ts';
import {
  type FactEvent,
  factsAfter,
  firstFacts,
  type LastOpening,
  neverOpened,
  type ReplicaFacts,
} from './replica-facts.ts';
import { type ReplicaEvent, type ReplicaState, stateAfter } from './replica-states.ts';
import { ReplicaUpkeep } from './replica-upkeep.ts';
import type { StripeVersions } from './versions.ts';

/** `silent`: a timeout, or an error of the replica's device. `fenced`: another writer has opened the disk. */
export type ReplicaFault = 'silent' | 'fenced';

/** What happens to a replica that may have lost acknowledged writes. `out`: it is evicted. `wait`: another replica may
 * still have the writes. `over`: no replica has them, and the disk is suspended. */
export type LossDecision = 'out' | 'wait' | 'over';

/** See `ReadComponent`. */
const readFlags = {
  adopt: { adopt: true },
  last: { isLast: true },
  repair: { isRepair: true },
  unchecked: { isUnchecked: true },
} as const;
export type ReadKind = 'plain' | keyof typeof readFlags | MayBeRepair;

/** What an opening may do about damaged files. Without any of these, only the last in-sync replica is mended. */
export interface Remedy {
  /** An absent replica is mended too, because a resync follows. */
  readonly mayMend?: boolean;
  /** A partial replica and its base may have all data, so the last replica is not mended yet. */
  readonly isOutranked?: boolean;
  /** An operator has accepted all of the disk as this host has it. */
  readonly acceptFrom?: HostId | undefined;
}

export type Opened = (error: HoldfastError | null, mayHaveLost: boolean, marks: Marks) => void;

const reopenDelayMs = 100;

export class Replica {
  readonly upkeep: ReplicaUpkeep;
  #component: Component;
  #facts: ReplicaFacts;
  #opening = neverOpened;
  #isReady = false;
  #lostSinceMs: number | null = null;
  /** The record is about to name another device for the component, so no opening of it counts. */
  #isMoving = false;
  private current: ReplicaState;
  private token = '';
  private readonly durability = new Durability();
  private readonly queue: OperationQueue;
  private faultSinceMs: number | null = null;
  private isRetryingForever = false;
  private isReopening = false;
  private isPaused = false;
  private ended = false;
  private timer: Timer | null = null;

  private readonly peer: TypedPeer<ComponentMessages>;
  private readonly options: {
    readonly peer: Peer;
    readonly clock: Clock;
    readonly timings: Timings;
    readonly fence: Fence;
    readonly isThick?: boolean;
    readonly isAtOwnSite?: ((host: HostId) => boolean) | undefined;
    readonly versions: () => StripeVersions;
    readonly isReconciling: (replica: Replica) => boolean;
    /** The record says that all components have format 2. */
    readonly mustBeProven: () => boolean;
    /** It is in the in-sync set, and any other replica there is damaged. */
    readonly isLast: (replica: Replica) => boolean;
    readonly onDamage: (replica: Replica, error: HoldfastError) => void;
    readonly onMended: (replica: Replica, damage: string, isAccepted: boolean) => void;
    readonly onFault: (replica: Replica, fault: ReplicaFault, error: HoldfastError | null) => void;
    readonly onLoss: (replica: Replica) => LossDecision;
    /** The device has refused a write. Returns whether the replica stays all the same. */
    readonly onRefused: (replica: Replica, error: HoldfastError) => boolean;
    readonly onReady: (replica: Replica, marks: Marks) => void;
    /** An event has come that the tables do not allow. The replica stays as it is. */
    readonly onIllegal: (replica: Replica, event: ReplicaEvent | FactEvent) => void;
  };

  constructor(component: Component, state: ReplicaState, options: Replica['options']) {
    this.#component = component;
    this.current = state;
    this.#facts = firstFacts(state);
    this.options = options;
    this.peer = typedPeer(options.peer);
    const link: ReplicaLink = {
      peer: this.peer,
      clock: options.clock,
      timings: options.timings,
      component: () => this.component,
      token: () => this.token,
      isReady: () => this.#isReady,
      hasEnded: () => this.ended,
      onRefused: (error) => options.onRefused(this, error),
      onFault: (error, sentAtMs) => this.fault(error, sentAtMs),
    };
    this.queue = new OperationQueue(this.durability, link);
    this.upkeep = new ReplicaUpkeep(link, options.isThick === true, () => this.countAsWrite());
  }

  get state(): ReplicaState {
    return this.current;
  }

  get component(): Component {
    return this.#component;
  }

  get facts(): ReplicaFacts {
    return this.#facts;
  }

  get opening(): LastOpening {
    return this.#opening;
  }

  /** The component is open and has no fault, so it can serve reads. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** When the replica came back without writes that it had acknowledged. Null: it has lost none, as far as is known. */
  get lostSinceMs(): number | null {
    return this.#lostSinceMs;
  }

  /** Makes every change of the facts. */
  note(event: FactEvent, value = this.durableVersion): void {
    const moment = { facts: this.#facts, nowMs: this.options.clock.now(), value };
    const next = factsAfter(this.current, event, moment);
    if (next === null) this.options.onIllegal(this, event);
    else this.#facts = next;
  }

  /** Makes every change of state. Returns false if the transition is illegal. */
  transition(event: ReplicaEvent): boolean {
    const next = stateAfter(this.current, event);
    if (next === null) this.options.onIllegal(this, event);
    else this.current = next;
    return next !== null;
  }

  get isLocal(): boolean {
    return this.component.host === this.options.peer.self;
  }

  /** 0: on this host. 1: at this host's site. 2: elsewhere. */
  get distance(): number {
    if (this.isLocal) return 0;
    return this.options.isAtOwnSite?.(this.component.host) === true ? 1 : 2;
  }

  /** As far as this writer knows, it lacks only what the marks name. */
  get isSound(): boolean {
    const { wasDamaged, hasGoneBack, isOutvoted } = this.#facts.doubts;
    return !wasDamaged && !hasGoneBack && !isOutvoted;
  }

  /** See `StripeVersions`. */
  get isCounted(): boolean {
    return !this.#facts.isCatchingUp;
  }

  get durableVersion(): number {
    return this.durability.version;
  }

  /** It shows that the replicas with which the disk was opened had gone back. */
  get isNewerThanSet(): boolean {
    const { atOpening } = this.options.versions();
    return !this.#facts.isStamped && atOpening !== null && this.#opening.confirmed > atOpening;
  }

  /** Its device had no space for the version that its resync ended with. */
  get lacksVersion(): boolean {
    return this.#opening.isProven && this.durableVersion < this.options.versions().highestConfirmed;
  }

  /** Every in-sync replica has had this version durably when the disk was opened. */
  expectVersion(confirmed: number): void {
    this.durability.version = Math.min(confirmed, this.#opening.version);
  }

  /** Takes the place of a second link, which has brought the component to this version and into the in-sync set. */
  takeOverAt(version: number): void {
    this.#opening = { ...this.#opening, version };
    this.expectVersion(version);
    this.note('joined', version);
  }

  /** Follows the component to another device, once `commit` has put that into the record. */
  async move(commit: () => Promise<unknown>, moved: (from: Component) => Component): Promise<void> {
    this.#isMoving = true;
    try {
      await commit();
      this.#component = moved(this.#component);
      this.note('moved');
    } finally {
      this.#isMoving = false;
    }
  }

  /** Returns the error for a component whose files are whole, but older than they have been. */
  wentBack(): HoldfastError {
    const error = staleFiles(this.component);
    this.note('wentBack');
    this.options.onDamage(this, error);
    return error;
  }

  /** It is the last replica, and its device has refused a write and accepted none since. */
  get isRefusing(): boolean {
    return this.queue.isRefusing;
  }

  /** Whether the fault has lasted so long that the replica would be evicted if it were not the last one. */
  get isUnresponsive(): boolean {
    const { clock, timings } = this.options;
    const sinceMs = this.faultSinceMs;
    return (
      this.isRetryingForever ||
      (sinceMs !== null && clock.now() - sinceMs >= timings.componentTimeoutMs)
    );
  }

  /** Whether the device has carried out a request that was sent at `atMs` or later. Plain writes and reads prove
   * nothing: when a device is dead, its host's page cache keeps serving them for a while. */
  hasAnsweredSince(atMs: number): boolean {
    return this.durability.lastConfirmedMs >= atMs;
  }

  /** Whether it could go on, by the answer to a second link that has just opened its component. */
  couldResume(link: Replica, mayHaveLost: boolean): boolean {
    const isKept = this.durability.isKeptBy(link.durability, mayHaveLost);
    return isKept && link.opening.version >= this.durableVersion;
  }

  /** Marks the replica for eviction. It stays in the in-sync set until the record is changed. */
  fail(): void {
    this.note('condemned');
    this.transition('fail');
    this.#isReady = false;
  }

  /** Takes the component's new size from the record. The replica is not ready until it has been opened with that. */
  grow(component: Component): void {
    if (component.sizeBytes === this.component.sizeBytes) return;
    this.#component = component;
    const reason = new HoldfastError('fenced', `component ${component.id} has to grow`);
    if (this.#isReady) this.fault(reason, this.options.clock.now());
  }

  /** Opens the component and fences off older writers. */
  openAndFence(done: Opened, allowed: Remedy = {}): void {
    if (this.ended) return;
    const { timings, fence, clock } = this.options;
    const sentAtMs = clock.now();
    const { id, store, sizeBytes, grown } = this.component;
    const thick = this.options.isThick === true ? ({ thick: true } as const) : {};
    const growth = grown === true ? { growth: { sizeBytes, ...thick } } : {};
    const { epoch, open } = fence;
    const remedy = this.remedy(allowed);
    const body = {
      component: id,
      fence: { epoch, open },
      withActive: true,
      ...growth,
      ...remedy,
    } as const;
    this.peer.request(
      this.component.host,
      'component.take',
      body,
      noPayload,
      timings.componentTimeoutMs,
      (failure, response, payload) => {
        if (this.ended) return;
        if (this.#isMoving || store !== this.component.store)
          return done(new HoldfastError('unreachable', `${id} is moving`), false, noMarks());
        const isOld = failure === null && response.version === undefined && remedy.isLast !== true;
        const error = isOld && this.options.mustBeProven() ? staleFiles(this.component) : failure;
        this.#opening = { ...this.#opening, isDamaged: isDamage(error) };
        if (isDamage(error)) this.options.onDamage(this, error);
        if (error !== null) return done(error, false, noMarks());
        this.noteOpened(response, remedy.accepted !== undefined);
        if (sizeBytes !== this.component.sizeBytes) return this.openAndFence(done, allowed);
        this.durability.confirm(sentAtMs);
        this.token = response.token;
        this.faultSinceMs = null;
        this.isRetryingForever = false;
        this.#isReady = true;
        const marks = marksOf(response, payload);
        done(null, this.durability.opened(response, marks), marks);
      },
    );
  }

  /** What the component is to do if its files are damaged. One that is in sync beside a whole one is evicted first. */
  private remedy({
    mayMend,
    isOutranked,
    acceptFrom,
  }: Remedy): Pick<FenceComponent, 'isLast' | 'mendAs' | 'accepted'> {
    const { isLast, isThick } = this.options;
    if (this.state === 'absent')
      return mayMend === true ? { mendAs: isThick === true ? 'thick' : 'thin' } : {};
    const { sizeBytes, grown, host } = this.component;
    const isAccepted = host === acceptFrom;
    if (!isLast(this) || (isOutranked === true && !isAccepted)) return {};
    return {
      isLast: true,
      ...(isAccepted && { accepted: { sizeBytes, isGrown: grown === true } }),
    };
  }

  private noteOpened(response: FenceResponse, isAccepted: boolean): void {
    const { version = 0, confirmed = 0, mended } = response;
    this.#opening = {
      isProven: response.version !== undefined,
      version,
      confirmed,
      isDamaged: false,
      wasMended: this.#opening.wasMended || mended !== undefined,
      hasFailedSync: response.hasFailedSync === true,
    };
    this.options.versions().catchUp({ version, confirmed });
    if (mended !== undefined) this.options.onMended(this, mended, isAccepted);
  }

  /** For a flush or FUA write. Only a replica that has all completed writes may claim their version. */
  private stamp(): Stamp | null {
    const { versions, isReconciling, isLast } = this.options;
    if (!this.#opening.isProven || this.#facts.isCatchingUp || isReconciling(this)) return null;
    if (!this.#facts.isStamped) this.note('stamped');
    return { ...versions().issue(), isMirrored: !isLast(this) };
  }

  write(
    offset: number,
    bytes: Uint8Array,
    fua: boolean,
    done: () => void,
    refused: Operation['refused'] = null,
  ): void {
    if (fua && this.#facts.isCatchingUp)
      return this.write(offset, bytes, false, this.lateFua(done), refused);
    const fields = fua ? { offset, fua, ...this.stamp() } : { offset, fua };
    this.queue.write(fields, bytes, done, refused);
  }

  /** Writes bytes or zeros for a resync or reconciliation. The replica may be the last one by now, and nothing waits for
   * what the last replica's device refuses. So a refusal ends the write too. */
  copy(
    offset: number,
    content: Uint8Array | { readonly length: number; readonly unmap: boolean },
    flags: MayBeRepair,
    done: () => void,
  ): void {
    const fields = { offset, fua: false, ...flags };
    if ('unmap' in content) {
      this.queue.submit(
        'component.zero',
        { ...fields, ...content },
        noPayload,
        false,
        0,
        done,
        done,
      );
    } else this.queue.write(fields, content, done, done);
  }

  /** Completes a FUA write that was sent without FUA. The replica may have had its last flush of the resync meanwhile. */
  private lateFua(done: () => void): () => void {
    return () => (this.#facts.isCatchingUp ? done() : this.flush(done));
  }

  /** Marks whole blocks as bad, because nobody knows what they should hold. Whoever reads them gets an error. */
  writeBad(
    offset: number,
    length: number,
    done: () => void,
    { bytes = noPayload, ...expected }: Remains = {},
    refused: Operation['refused'] = null,
  ): void {
    const fields = { offset, fua: false, badBytes: length, ...expected };
    this.queue.submit('component.write', fields, bytes, false, 0, done, refused);
  }

  /** Equals a write of zeros in every way, except that no bytes are sent. */
  zero(
    offset: number,
    length: number,
    options: ZeroOptions,
    done: () => void,
    refused: Operation['refused'] = null,
  ): void {
    const { fua, unmap } = options;
    if (fua && this.#facts.isCatchingUp)
      return this.zero(offset, length, { unmap, fua: false }, this.lateFua(done), refused);
    const fields = { offset, length, fua, unmap, ...(fua && this.stamp()) };
    this.queue.submit('component.zero', fields, noPayload, fua, 0, done, refused);
  }

  /** See `ZeroComponent.isOnlyMark`. */
  mark(offset: number, length: number, done: () => void): void {
    const fields = { offset, length, fua: false, unmap: true, isOnlyMark: true } as const;
    this.queue.submit('component.zero', fields, noPayload, false, 0, done);
  }

  flush(done: () => void): void {
    this.queue.submit(
      'component.flush',
      { ...this.stamp() },
      noPayload,
      false,
      this.durability.acknowledgedWrites,
      done,
    );
  }

  /** Checks that the replica is alive, with a flush that no request waits for. A replica on a full device is alive,
   * although its flush may have failed. */
  probe(done: (isAlive: boolean, isFlushed: boolean) => void): void {
    // A replica that is not ready may have lost writes, and would no longer report that after a flush.
    if (!this.#isReady) return done(false, false);
    this.flushOnce((error, sentAtMs) => {
      if (this.ended) return done(false, false);
      const isAlive = error === null || error.code === 'disk-full';
      if (!isAlive && isRefusal(error) && this.options.onRefused(this, error)) {
        // A dead device refuses writes, too. So a read decides: a replica that can still be read is alive.
        const length = Math.min(limits.blockBytes, this.component.sizeBytes);
        return this.readOnce(0, length, 'plain', (failure) => {
          const isReadable = !this.ended && (failure === null || isBlockError(failure));
          if (isReadable) this.durability.confirm(sentAtMs);
          done(isReadable, false);
        });
      }
      if (!isAlive) this.fault(error, sentAtMs);
      done(isAlive, error === null);
    });
  }

  private flushOnce(done: (error: HoldfastError | null, sentAtMs: number) => void): void {
    const { timings, clock } = this.options;
    const sentAtMs = clock.now();
    const covers = this.durability.acknowledgedWrites;
    const body = { component: this.component.id, token: this.token };
    this.peer.request(
      this.component.host,
      'component.flush',
      body,
      noPayload,
      timings.componentTimeoutMs,
      (error, version) => {
        if (error === null) this.durability.flushed(covers, version);
        else this.durability.failed(error);
        if (error === null || error.code === 'disk-full') this.durability.confirm(sentAtMs);
        done(error, sentAtMs);
      },
    );
  }

  /** The errors `bad-block` and `unsettled-block` say nothing against the replica as a whole. */
  read(offset: number, length: number, kind: ReadKind, done: ReadDone): void {
    this.readOnce(offset, length, kind, (error, bytes) => {
      if (!this.ended) done(error, bytes);
    });
  }

  /** Asks how many bytes at the start of the range are empty. Always calls back, with 0 after any error: the host may
   * seek slowly. A real fault shows in the ordinary request that follows. */
  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void {
    const { token } = this;
    this.peer.request(
      this.component.host,
      'component.empty',
      { component: this.component.id, token, offset, length },
      noPayload,
      this.options.timings.componentTimeoutMs,
      (error, bytes) => {
        const isCurrent = error === null && this.#isReady && token === this.token;
        if (!isCurrent || !Number.isSafeInteger(bytes) || bytes <= 0) return done(0);
        this.countAsWrite();
        done(Math.min(bytes, length));
      },
    );
  }

  /** A resync takes a hole or a hash in place of a write, though what the replica has answered for may not be durable. */
  private countAsWrite(): void {
    if (this.state === 'syncing') this.durability.acknowledgedWrites += 1;
  }

  /** Like `read`, but also calls back after the disk was closed. */
  private readOnce(offset: number, length: number, kind: ReadKind, done: ReadDone): void {
    const { timings, clock } = this.options;
    const sentAtMs = clock.now();
    const plain = { component: this.component.id, token: this.token, offset, length };
    // Only the plain body has a compact form on the wire.
    const body =
      kind === 'plain'
        ? plain
        : { ...plain, ...(typeof kind === 'string' ? readFlags[kind] : kind) };
    this.peer.request(
      this.component.host,
      'component.read',
      body,
      noPayload,
      timings.componentTimeoutMs,
      (error, _body, bytes) => {
        if (error !== null && !isBlockError(error) && !this.ended) this.fault(error, sentAtMs);
        done(error, bytes);
      },
    );
  }

  /** Clears write-intent marks, best effort: a mark that stays does no harm. */
  clearIntent(regions: RegionSet): void {
    const body = {
      component: this.component.id,
      token: this.token,
      isSoon: true,
      ...this.confirmed(),
    };
    this.peer.send(this.component.host, 'component.clear', body, encodeRegions(regions));
  }

  /** Says that all in-sync replicas have these regions durably. Best effort too. */
  markEqual(regions: RegionSet): void {
    const body = { component: this.component.id, token: this.token, ...this.confirmed() };
    this.peer.send(this.component.host, 'component.equal', body, encodeRegions(regions));
  }

  private confirmed(): Pick<Versions, 'confirmed'> | null {
    const stamp = this.stamp();
    return stamp && { confirmed: stamp.confirmed };
  }

  /** Keeps the replica despite its fault, and retries until it is back. Each failure is reported to the disk, which may
   * evict it then. */
  keepRetrying(): void {
    this.isRetryingForever = true;
    this.reopenAfter(lastReplicaRetryMs);
  }

  /** Sends nothing until the returned function is called, so that another link can open the component meanwhile. */
  pause(): () => void {
    this.isPaused = true;
    this.#isReady = false;
    return () => {
      this.isPaused = false;
      this.reopen();
    };
  }

  /**
   * Detaches a replica that has left the in-sync set: no write waits for it any more. Reads in flight still complete.
   */
  drop(): void {
    if (!this.transition('drop')) return;
    this.note('detached');
    this.#isReady = false;
    this.#lostSinceMs = null;
    this.isRetryingForever = false;
    this.faultSinceMs = null;
    this.durability.forgetLosses();
    this.timer?.cancel();
    this.timer = null;
    for (const operation of this.queue.removeAll()) operation.done();
  }

  /** Ends all traffic, because the disk is closed, has another layout, or is suspended. Nothing is sent any more, and
   * no read, write or flush calls back. */
  end(): void {
    this.ended = true;
    this.#isReady = false;
    this.timer?.cancel();
    this.queue.removeAll();
  }

  /** Whether the replica is evicted or about to be, so that nothing is sent to it any more. */
  private isOut(): boolean {
    return this.state === 'absent' || this.state === 'failing';
  }

  private fault(error: HoldfastError, sinceMs: number): void {
    if (this.isOut()) return;
    this.#isReady = false;
    const { clock, timings } = this.options;
    const nowMs = clock.now();
    // A request can only last this long if the host kept sending `working`, so the fault starts now, not when the
    // request was sent.
    const wasWorking = error.code !== 'timeout' && nowMs - sinceMs > timings.componentTimeoutMs;
    this.faultSinceMs ??= wasWorking ? nowMs : sinceMs;
    if (isTransient(error)) this.reopen();
    else this.options.onFault(this, 'silent', error);
  }

  private reopenAfter(pauseMs: number): void {
    this.timer ??= this.options.clock.after(pauseMs, () => {
      this.timer = null;
      if (!this.isOut()) this.reopen();
    });
  }

  /** The replica has lost acknowledged writes and must not continue: its outstanding operations are not sent to it. */
  private loseWrites(): void {
    this.#isReady = false;
    this.#lostSinceMs ??= this.options.clock.now();
    if (this.options.onLoss(this) === 'wait') this.reopenAfter(reopenDelayMs);
  }

  private reopen(): void {
    if (this.isReopening || this.timer !== null || this.ended || this.isPaused) return;
    const { clock, timings } = this.options;
    const faultMs = clock.now() - (this.faultSinceMs ?? clock.now());
    if (faultMs >= timings.componentTimeoutMs && !this.isRetryingForever) {
      this.options.onFault(this, 'silent', null);
      return;
    }
    this.isReopening = true;
    const sentAtMs = clock.now();
    this.openAndFence((error, mayHaveLost, marks) => {
      this.isReopening = false;
      if (this.isOut() || this.isPaused) {
        this.#isReady = false;
        return;
      }
      if (error === null) {
        if (this.#opening.version < this.durability.version) {
          if (this.#lostSinceMs === null) this.wentBack();
          return this.loseWrites();
        }
        if (mayHaveLost && !this.durability.isClean) return this.loseWrites();
        this.#lostSinceMs = null;
        this.queue.resendAll();
        // Without this flush, each later open would report a loss, although nothing was lost.
        if (mayHaveLost) this.flushOnce(() => {});
        this.options.onReady(this, marks);
      } else if (error.code === 'fenced') {
        this.options.onFault(this, 'fenced', error);
      } else if (isTransient(error) && !this.isRetryingForever) {
        // A replica that waits after a loss of writes has had no fault since it was opened.
        this.faultSinceMs ??= sentAtMs;
        this.reopenAfter(reopenDelayMs);
      } else {
        this.options.onFault(this, 'silent', error);
      }
    });
  }
}

function staleFiles({ id }: Component): HoldfastError {
  const text = `The files of component ${id} are older than they have been`;
  return new HoldfastError('store-damaged', text, { details: { kind: 'replica-damaged' } });
}
