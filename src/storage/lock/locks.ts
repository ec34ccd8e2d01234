// The lock of a VM decides which host may run it. Taking and releasing a lock is a compare-and-swap of the namespace
// record, with a new epoch each time it is taken. Holding it is a lease (holder.ts).

import { aboutVm, asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { readProtection } from '../../model/ha/protection.ts';
import type { Epoch, HostId, ObjectId, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { type NamespaceRecord, type ObjectRecord, votersOf } from '../../model/record.ts';
import { assertNotSuspended } from '../../model/snapshots/saved-memory.ts';
import { specOf } from '../../model/vm/vm.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { pause } from '../../ports/clock.ts';
import type { LockOptions, LockStatus } from '../api/locks.ts';
import { requireVm } from '../directory/directory.ts';
import { assertSupportedWithDisks } from '../directory/needs.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import { VoterTimeouts } from '../register/timeouts.ts';
import type { LeaseHolder } from './holder.ts';
import type { LockMessages, StatusAnswer } from './messages.ts';
import { LockReconciler } from './reconcile.ts';
import {
  assertNotOvertaken,
  assertProtected,
  assertReady,
  isLockedBy,
  isProtected,
  withLockReleased,
  withLockTaken,
  withMetadata,
  withoutProtection,
  withTracksAfterLock,
} from './record-edits.ts';
import { queryLockStatus, serveLockStatus, statusTimeoutMs } from './status.ts';
import type { Takeovers } from './takeovers.ts';
import type { LeaseVoter } from './voter.ts';

/** Pause between two checks whether the lock has been released on request. */
const yieldPauseMs = 100;
/** Time that a host is given to have a lock confirmed which it may just have taken, beyond the time that the
 * voters need to make it durable. */
const confirmPauseMs = 200;
const leasePollMs = 10;
/** A witness with a shorter round trip is as near as any host. */
const minFarRoundTripMs = 25;

interface LocksOptions
  extends Pick<
    DirectoryParts,
    'peer' | 'clock' | 'log' | 'probe' | 'timings' | 'directory' | 'records'
  > {
  readonly holder: LeaseHolder;
  readonly voter: LeaseVoter;
  /** The record of an object that this host has accepted as a voter. */
  readonly accepted: (object: ObjectId) => ObjectRecord | null;
  /** Whether the host's heartbeats arrive. */
  readonly isReachable: (host: HostId) => boolean;
  readonly commitLatency: () => Pick<StatusAnswer, 'commitMs'>;
  /** See `Topology`. */
  readonly isFar: (host: HostId) => boolean;
  readonly takeovers: Takeovers;
}

export class Locks {
  readonly #options: LocksOptions;
  readonly #peer: TypedPeer<LockMessages>;
  readonly #self: HostId;
  readonly #reconciler: LockReconciler;
  readonly #busy = new Set<VmId>();
  /** Releases in flight: taking the lock again on this host waits for them. */
  readonly #releasing = new Map<VmId, Promise<void>>();
  /** From each voter's last answer about a lock. Heartbeats have this too, but may be older than a rival's change. */
  readonly #commitMs = new Map<HostId, number>();
  /** The shortest round trip to each far voter. Longer ones may include time in a queue or waiting for a processor. */
  readonly #roundTripMs = new Map<HostId, number>();
  readonly #timeouts: VoterTimeouts;
  readonly #yielders: ((vm: VmId) => Promise<void>)[] = [];
  /** Ends this host's offline repair of the VM, unless that would lose its progress. */
  pauseRepair: (vm: VmId) => Promise<void> = async () => {};

  constructor(options: LocksOptions) {
    this.#options = options;
    this.#peer = typedPeer<LockMessages>(options.peer);
    this.#self = options.peer.self;
    this.#reconciler = new LockReconciler({
      ...options,
      self: this.#self,
      busy: this.#busy,
      unlock: (vm, epoch, protection) => this.unlock(vm, epoch, protection),
    });
    this.#timeouts = new VoterTimeouts(options.timings, (host) =>
      options.isReachable(host) ? (this.#commitMs.get(host) ?? 0) : null,
    );
    serveLockStatus(this.#peer, options.accepted, options.voter, options.commitLatency);
    this.#peer.on('lock.yield', (_from, { vm }, _payload, reply) => {
      const failed = (error: unknown) => reply.fail(asHoldfastError(error));
      this.#yieldHere(vm).then(() => reply.ok(null), failed);
    });
    this.#peer.on('lock.pauseRepair', (_from, { vm }, _payload, reply) => {
      void this.pauseRepair(vm).then(() => reply.ok(null));
    });
  }

  /** Starts to release stale locks. */
  start(): void {
    this.#reconciler.start();
  }

  stop(): void {
    this.#reconciler.stop();
  }

  status(vm: VmId): Promise<LockStatus> {
    const { clock, isReachable, isFar } = this.#options;
    const askedAtMs = clock.now();
    const onAnswer = (host: HostId, { commitMs = 0 }: StatusAnswer) => {
      this.#commitMs.set(host, commitMs);
      const tookMs = Math.floor(clock.now() - askedAtMs);
      if (isFar(host))
        this.#roundTripMs.set(host, Math.min(tookMs, this.#roundTripMs.get(host) ?? tookMs));
    };
    const roundTripMs = (host: HostId) => {
      const quickestMs = this.#roundTripMs.get(host) ?? 0;
      return quickestMs < minFarRoundTripMs ? 0 : quickestMs;
    };
    return queryLockStatus(
      { peer: this.#peer, isReachable, isFar, roundTripMs, onAnswer },
      this.#known(vm),
    );
  }

  /** `assert` throws if the VM must not be locked in its present state. By default the VM must be `ready`. */
  async lock(
    vm: VmId,
    wanted: LockOptions = {},
    assert: (record: NamespaceRecord) => void = assertReady,
    mayRetry = wanted.use !== 'repair',
  ): Promise<Epoch> {
    const { log, probe, directory, records, holder } = this.#options;
    this.#options.takeovers.cancel(vm);
    assertSupportedWithDisks(directory, this.#known(vm));
    if (wanted.use !== 'repair') await this.#yieldHere(vm);
    else if (wanted.pausesRepair) await this.#askRepairToPause(vm);
    await this.#releasing.get(vm);
    this.#assertUnusedHere(vm);
    const byHa = wanted.onlyIfProtected === true && wanted.endProtection !== true;
    this.#busy.add(vm);
    let isProposed = false;
    try {
      // Asking first keeps a futile attempt from disturbing the register of a running VM.
      let before = await (wanted.use === 'repair' ? this.status(vm) : this.#statusToTake(vm));
      if (byHa && this.#mayBeJustTaken(before)) before = await this.#statusAfterRival(vm);
      if (before.remainingMs > 0 && before.holder !== this.#self) {
        throw lockHeld(this.#known(vm), before);
      }
      isProposed = true;
      // If this host aborts half-way, the change may still be committed much later, while the VM has kept running where
      // it was. So this step contains nothing that would harm the VM then.
      const record = await records.changeNamespace(vm, (current) => {
        assertSupportedWithDisks(directory, current);
        if (wanted.onlyIfProtected) assertProtected(current, wanted.notSince);
        if (wanted.use === 'serve' && !wanted.evenIfSuspended) assertNotSuspended(specOf(current));
        if (byHa) assertNotOvertaken(current, before, this.#self);
        const locked = withTracksAfterLock(withLockTaken(current, this.#self, wanted.use), wanted);
        assert(locked);
        // The guest of that epoch has exited permanently, so this is harmless however late it is committed.
        const isOver = wanted.notSince === current.lock.epoch;
        if (wanted.endProtection === true && isOver) return withoutProtection(locked);
        const { set } = wanted;
        return set === undefined ? locked : withMetadata(locked, set.service, set.key, set.value);
      });
      const { epoch } = record.lock;
      probe.reached({ at: 'lock.taken', vm, epoch, byHa });
      if (wanted.endProtection === true && isProtected(record)) await this.#endProtection(record);
      await this.holdNew(record);
      log.info(`took the lock of ${record.name}`, { vm, epoch });
      return epoch;
    } catch (error) {
      // Whether or not the record names this host now, nothing of the VM runs here.
      if (isProposed) holder.drop(vm);
      const isOvertaken = isProposed && mayRetry && isError(error, 'lock-held');
      const status = isOvertaken ? await this.status(vm).catch(() => null) : null;
      if (status?.use !== 'repair') throw error;
    } finally {
      this.#busy.delete(vm);
    }
    // A repair has taken the lock since this host found it free, and gives it up on request.
    return this.lock(vm, wanted, assert, false);
  }

  prepareTakeover(vm: VmId): void {
    this.#options.takeovers.prepare(vm);
  }

  /** Runs an acquisition other than `lock`, and keeps all other uses of the lock on this host out meanwhile. */
  async whileTaking(vm: VmId, take: () => Promise<void>): Promise<void> {
    await this.#releasing.get(vm);
    this.#assertUnusedHere(vm);
    this.#busy.add(vm);
    try {
      await take();
    } finally {
      this.#busy.delete(vm);
    }
  }

  /** Like `holdNew`, without waiting. */
  hold(record: NamespaceRecord): void {
    this.#reconciler.hold(record, record.lock.epoch);
  }

  /** Starts the lease of the lock that this record has just given to this host. Resolves when the lease is valid. */
  holdNew(record: NamespaceRecord): Promise<void> {
    const { clock, timings, holder } = this.#options;
    this.hold(record);
    const untilMs = clock.now() + timings.changeTimeoutMs;
    return new Promise((resolve, reject) => {
      const poll = () => {
        if (holder.deadline(record.vm) !== null) resolve();
        else if (!holder.isHeld(record.vm)) reject(lockHeld(record, null));
        else if (clock.now() > untilMs) {
          const text = aboutVm(record.name, 'no quorum of its voters confirmed the lease in time');
          reject(new HoldfastError('inaccessible', text));
        } else clock.after(leasePollMs, poll);
      };
      poll();
    });
  }

  /** Keeps a lock that an earlier daemon of this host took. */
  adopt(vm: VmId, epoch: Epoch): void {
    this.#reconciler.adopt(vm, epoch);
  }

  /** Changes the record if this host holds its lock with this epoch; otherwise rejects with `fenced`. */
  async changeLocked(
    vm: VmId,
    epoch: Epoch,
    change: (record: NamespaceRecord) => NamespaceRecord,
  ): Promise<void> {
    const isOurs = (record: ObjectRecord | null) => isLockedBy(record, this.#self, epoch);
    await this.#options.records.changeNamespace(
      vm,
      (current) => {
        if (!isOurs(current))
          throw new HoldfastError(
            'fenced',
            `${this.#self} no longer holds the lock of VM ${current.name}`,
          );
        return change(current);
      },
      isOurs,
    );
  }

  /** If this rejects, the release is retried in the background. */
  async unlock(vm: VmId, epoch: Epoch, protection?: JsonValue): Promise<void> {
    const { log, probe, directory, holder } = this.#options;
    const heldEpoch = holder.heldEpoch(vm);
    if (heldEpoch !== null && heldEpoch !== epoch) {
      // This host has taken the lock again meanwhile, which ended the older lock.
      this.#reconciler.cancelRelease(vm);
      return;
    }
    holder.drop(vm);
    this.#reconciler.expectRelease(vm, epoch, protection);
    if (directory.namespace(vm) === null) {
      throw new HoldfastError('inaccessible', `VM ${vm} is not known on ${this.#self} at present`);
    }
    this.#busy.add(vm);
    const release = this.changeLocked(vm, epoch, (record) => withLockReleased(record, protection));
    this.#releasing.set(
      vm,
      release.catch(() => undefined),
    );
    try {
      await release;
      probe.reached({ at: 'lock.released', vm, epoch });
      const state = readProtection(protection);
      if (state !== null) {
        probe.reached({ at: 'protection.set', vm, protected: state.protected, epoch: state.epoch });
      }
      log.info(`released the lock of ${this.#known(vm).name}`, { vm, epoch });
      this.#released(vm);
    } catch (error) {
      // In a release only `changeLocked` says `fenced`; `conflict` may also mean that a register was too slow.
      if (isError(error, 'fenced') || isError(error, 'unknown-vm')) this.#released(vm);
      else throw error;
    } finally {
      this.#busy.delete(vm);
      this.#releasing.delete(vm);
    }
  }

  /** A voter does not carry this host's lock: writes the record again, or learns that the lock is lost. */
  reconfirm(vm: VmId, epoch: Epoch): void {
    this.#reconciler.reconfirm(vm, epoch);
  }

  /** Adds a way in which this host releases a lock that it holds for repair; `yielded` resolves when the lock is free. */
  onYield(yielded: (vm: VmId) => Promise<void>): void {
    this.#yielders.push(yielded);
  }

  async #yieldHere(vm: VmId): Promise<void> {
    await Promise.all(this.#yielders.map((yielded) => yielded(vm)));
  }

  async #askRepairToPause(vm: VmId): Promise<void> {
    const { holder, use } = this.#known(vm).lock;
    if (holder === null || use !== 'repair') return;
    if (holder === this.#self) return this.pauseRepair(vm);
    await this.#peer
      .ask(holder, 'lock.pauseRepair', { vm }, statusTimeoutMs)
      .catch(() => undefined);
    await pause(this.#options.clock, yieldPauseMs);
  }

  /** Marks a lock that this host uses without a guest, so that it is not released as stale. */
  busy(vm: VmId, isBusy: boolean): void {
    if (isBusy) this.#busy.add(vm);
    else this.#busy.delete(vm);
  }

  #known(vm: VmId): NamespaceRecord {
    return requireVm(this.#options.directory, vm, this.#self);
  }

  #assertUnusedHere(vm: VmId): void {
    if (this.#options.holder.isHeld(vm)) {
      const text = `${this.#self} already holds the lock of VM ${this.#known(vm).name}`;
      throw new HoldfastError('already-running', text);
    }
    if (this.#busy.has(vm)) {
      const text = `Another operation on ${this.#self} is using the lock of VM ${this.#known(vm).name}`;
      throw new HoldfastError('conflict', text);
    }
  }

  /** The status of the lock, after waiting for one that is about to be free, for two lease durations at most. A host
   * that holds it for repair is asked to release it. The last moment of a lease is waited out, because the voters may
   * have reported it free already to the host that has sent this one (`inTouchSince` in voter.ts). */
  async #statusToTake(vm: VmId): Promise<LockStatus> {
    const { clock, timings } = this.#options;
    const latestMs = clock.now() + 2 * timings.leaseDurationMs;
    for (;;) {
      const status = await this.status(vm);
      const { holder, use, remainingMs } = status;
      if (holder === null || holder === this.#self || remainingMs === 0) return status;
      if (clock.now() > latestMs) return status;
      if (use === 'repair') {
        // If that host does not answer, its lease expires by itself.
        await this.#peer.ask(holder, 'lock.yield', { vm }, statusTimeoutMs).catch(() => undefined);
        await pause(clock, yieldPauseMs);
      } else if (remainingMs <= timings.heartbeatIntervalMs) {
        await pause(clock, remainingMs);
      } else return status;
    }
  }

  /** The status of the lock once a rival that has just taken it has had time to get it confirmed. The voters may find
   * out only during that time how slow their devices are. */
  async #statusAfterRival(vm: VmId): Promise<LockStatus> {
    for (let waitedMs = confirmPauseMs; ; waitedMs += confirmPauseMs) {
      await pause(this.#options.clock, confirmPauseMs);
      const status = await this.#statusToTake(vm);
      const changeMs = 2 * this.#timeouts.changeMs(votersOf(this.#known(vm))); // it may need a second try
      if (!this.#mayBeJustTaken(status) || waitedMs >= confirmPauseMs + changeMs) return status;
    }
  }

  /** A lock counts as free until it is confirmed, so one that names a live host may be that of a rival. */
  #mayBeJustTaken({ holder, remainingMs }: LockStatus): boolean {
    return (
      remainingMs === 0 &&
      holder !== null &&
      holder !== this.#self &&
      this.#options.isReachable(holder)
    );
  }

  /** Ends the protection of a VM whose lock was just taken. No voter protects that lock yet, so HA may take it to start
   * the VM; then this rejects with `lock-held`. */
  async #endProtection(record: NamespaceRecord): Promise<void> {
    const { vm, lock } = record;
    await this.changeLocked(vm, lock.epoch, withoutProtection).catch((error: unknown) => {
      throw isError(error, 'fenced') ? lockHeld(record, null) : error;
    });
  }

  #released(vm: VmId): void {
    const { holder } = this.#options;
    this.#reconciler.cancelRelease(vm);
    if (!holder.isHeld(vm)) holder.forget(vm);
  }
}

function lockHeld(record: NamespaceRecord, status: LockStatus | null): HoldfastError {
  const who = status?.holder ?? 'another host';
  const time =
    status === null
      ? ''
      : status.graceLeftMs !== undefined
        ? `, whose silent daemon has up to ${Math.ceil(status.graceLeftMs / 1000)} s of grace left`
        : `, whose lease runs for at least ${Math.ceil(status.remainingMs)} ms more`;
  return new HoldfastError('lock-held', aboutVm(record.name, `its lock is held by ${who}${time}`));
}
