// The lock of a VM decides which host may run it. Taking and releasing a lock is a compare-and-swap of the namespace
// record, with a new epoch each time it is taken; holding it is a lease. After a boot, a failed start or an unknown
// outcome, a record may name this host as the holder of a VM that it does not run: such locks are released here.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import {
  epoch as asEpoch,
  type Epoch,
  type HostId,
  type ObjectId,
  type VmId,
} from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Timings } from '../../model/limits.ts';
import { haService, protectionKey, protectionOf, readProtection } from '../../model/protection.ts';
import {
  groupsOf,
  isQuorum,
  type Lock,
  majority,
  type NamespaceRecord,
  type ObjectRecord,
  sameVoter,
  type Voter,
  type Voting,
  votersOf,
  votingOf,
} from '../../model/record.ts';
import { noPayload } from '../../peer/frame.ts';
import type { Peer } from '../../peer/peer.ts';
import { type Clock, pause, type Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Probe } from '../../ports/probe.ts';
import type { LockOptions, LockStatus } from '../api/storage.ts';
import type { Directory } from '../directory/directory.ts';
import { assertSupportedWithDisks } from '../directory/needs.ts';
import type { Records } from '../directory/records.ts';
import { type LeaseHolder, votingKey } from './holder.ts';
import type { StatusAnswer } from './messages.ts';
import type { LeaseVoter } from './voter.ts';

const statusTimeoutMs = 1000;
const reconcileIntervalMs = 1000;
/** Pause between two checks whether the lock has been given up on request. */
const yieldPauseMs = 100;
/** Time that a host is given to have a lock confirmed which it may just have taken. */
const confirmPauseMs = 200;

export interface Locks {
  status(vm: VmId): Promise<LockStatus>;
  /** `assert` throws if the VM must not be locked in its present state. By default the VM must be `ready`. */
  lock(vm: VmId, options?: LockOptions, assert?: (record: NamespaceRecord) => void): Promise<Epoch>;
  /** Changes the record if this host holds its lock with this epoch; otherwise rejects with `fenced`. */
  changeLocked(
    vm: VmId,
    epoch: Epoch,
    change: (record: NamespaceRecord) => NamespaceRecord,
  ): Promise<void>;
  /** Begins to hold the lock that the first record of a new VM gives to this host. */
  holdNew(record: NamespaceRecord): Promise<void>;
  adopt(vm: VmId, epoch: Epoch): void;
  unlock(vm: VmId, epoch: Epoch, protection?: JsonValue): Promise<void>;
  /** A voter does not carry this host's lock: writes the record again, or learns that the lock is lost. */
  reconfirm(vm: VmId, epoch: Epoch): void;
  /** Sets how this host gives up a lock that it holds for repair; `yielded` resolves when the lock is free. */
  onYield(yielded: (vm: VmId) => Promise<void>): void;
  /** Marks a lock that this host uses without a guest, so that it is not released as forgotten. */
  busy(vm: VmId, isBusy: boolean): void;
  start(): void;
  stop(): void;
}

export function createLocks(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly log: Log;
  readonly probe: Probe;
  readonly timings: Timings;
  readonly directory: Directory;
  readonly records: Records;
  readonly holder: LeaseHolder;
  readonly voter: LeaseVoter;
  /** The record of an object that this host has accepted as a voter. */
  readonly accepted: (object: NamespaceRecord['id']) => ObjectRecord | null;
}): Locks {
  const { peer, clock, log, probe, directory, records, holder, voter } = options;
  const self = peer.self;
  const busy = new Set<VmId>();
  const reconfirming = new Set<VmId>();
  /** Releases under way: taking the lock again on this host waits for them. */
  const releasing = new Map<VmId, Promise<void>>();
  /** Releases that are not written yet, and what they are to write. */
  const releases = new Map<VmId, { epoch: Epoch; protection: JsonValue | undefined }>();
  /** Locks to adopt as soon as the directory knows the VM. */
  const adoptions = new Map<VmId, Epoch>();
  /** VMs whose record in the directory names this host as the holder. */
  const ours = new Set<VmId>();
  let timer: Timer | null = null;
  let yieldHere: (vm: VmId) => Promise<void> = async () => {};

  function noticeHolder(record: ObjectRecord, previous: ObjectRecord | null): void {
    if (record.kind === 'namespace' && record.lock.holder === self) ours.add(record.vm);
    // Records and tombstones of disks say nothing about the lock.
    else if (record.kind === 'namespace' || previous?.kind === 'namespace') ours.delete(record.vm);
  }

  for (const record of directory.namespaces()) noticeHolder(record, null);
  directory.onChange((record, previous) => {
    noticeHolder(record, previous);
    noticeEnd(record, previous);
    if (record.kind === 'namespace' && holder.heldEpoch(record.vm) === record.lock.epoch) {
      holder.reseat(record.vm, votingOf(record));
    }
    const epoch = adoptions.get(record.vm);
    if (epoch !== undefined) adopt(record.vm, epoch);
    else if (directory.isRemoved(record.vm)) removed(record.vm);
  });

  /** Ends a lease if a committed record shows that its lock is over. No voter needs to be asked, which a host without a
   * store could not do. */
  function noticeEnd(record: ObjectRecord, previous: ObjectRecord | null): void {
    const epoch = holder.heldEpoch(record.vm);
    if (epoch === null) return;
    const isOver =
      record.kind === 'namespace' ? record.lock.epoch > epoch : previous?.kind === 'namespace';
    if (isOver) holder.lost(record.vm, epoch);
  }

  /** Drops everything of a removed VM: this host may have missed the removal and still hold on to something. */
  function removed(vm: VmId): void {
    adoptions.delete(vm);
    releases.delete(vm);
    holder.removed(vm);
  }

  function adopt(vm: VmId, epoch: Epoch): void {
    const record = directory.namespace(vm);
    if (record === null) {
      adoptions.set(vm, epoch);
      if (directory.isRemoved(vm)) removed(vm);
      return;
    }
    adoptions.delete(vm);
    hold(record, epoch);
    noticeEnd(record, null);
  }

  function hold(record: NamespaceRecord, epoch: Epoch): void {
    // The release of an earlier lock may still be due. It is void now and must not end this lock.
    releases.delete(record.vm);
    holder.hold(record.vm, record.id, epoch, votingOf(record));
  }

  peer.on('lease.status', (from, body, _payload, reply) => {
    const { object } = body as { object: NamespaceRecord['id'] };
    const record = options.accepted(object);
    if (record?.kind !== 'namespace') {
      reply.fail(new HoldfastError('not-a-voter', `${self} has no record of object ${object}`));
      return;
    }
    const answer: StatusAnswer = {
      holder: record.lock.holder,
      epoch: record.lock.epoch,
      ...(record.lock.use === undefined ? {} : { use: record.lock.use }),
      remainingMs: Math.ceil(voter.remainingMs(record, from)),
      revision: record.revision,
      voting: votingOf(record),
      isProtected: isProtected(record),
    };
    reply.ok(answer as unknown as JsonValue);
  });

  function known(vm: VmId): NamespaceRecord {
    const record = directory.namespace(vm);
    if (record === null) throw new HoldfastError('unknown-vm', `VM ${vm} is not known on ${self}`);
    return record;
  }

  /** Resolves with what each voter that answers has accepted. */
  function statusAnswers(
    object: ObjectId,
    voters: readonly Voter[],
  ): Promise<Map<Voter, StatusAnswer>> {
    return new Promise((resolve) => {
      const found = new Map<Voter, StatusAnswer>();
      let missing = voters.length;
      for (const one of voters) {
        const { host } = one;
        peer.request(
          host,
          'lease.status',
          { object },
          noPayload,
          statusTimeoutMs,
          (error, body) => {
            missing -= 1;
            if (error === null) found.set(one, body as unknown as StatusAnswer);
            if (missing === 0) resolve(found);
          },
        );
      }
    });
  }

  function status(vm: VmId): Promise<LockStatus> {
    const record = known(vm);
    return statusOf(record, votingOf(record), record.revision);
  }

  /** Asks the voters that decide on the record as of `revision`. If they know a newer record with other voters, asks
   * those instead: nobody can take the lock without them, whatever the former voters say. */
  async function statusOf(
    record: NamespaceRecord,
    voting: Voting,
    revision: number,
  ): Promise<LockStatus> {
    const voters = votersOf(voting);
    const answers = await statusAnswers(record.id, voters);
    const answerOf = (voter: Voter) =>
      [...answers].find(([other]) => sameVoter(other, voter))?.[1] ?? null;
    if (!isQuorum(voting, (voter) => answerOf(voter) !== null)) {
      throw new HoldfastError(
        'inaccessible',
        `VM ${record.name}: ${answers.size} of its ${voters.length} voters answer about its lock, and that is no majority`,
      );
    }
    const newest = [...answers.values()].reduce((a, b) => (b.revision > a.revision ? b : a));
    if (newest.revision > revision && votingKey(newest.voting) !== votingKey(voting)) {
      return statusOf(record, newest.voting, newest.revision);
    }
    // A take-over needs a majority of voters that no longer protect the lock. So the last voter of the quickest
    // majority decides when the lock can be taken.
    const remaining = groupsOf(voting).map((group) => {
      const ofGroup = group.flatMap((voter) => answerOf(voter)?.remainingMs ?? []);
      return ofGroup.sort((a, b) => a - b)[majority(group.length) - 1] ?? 0;
    });
    return {
      holder: newest.holder,
      epoch: newest.epoch,
      isProtected: newest.isProtected,
      ...(newest.use === undefined ? {} : { use: newest.use }),
      remainingMs: Math.max(...remaining),
    };
  }

  peer.on('lock.yield', (_from, body, _payload, reply) => {
    const { vm } = body as { vm: VmId };
    const failed = (error: unknown) => reply.fail(asHoldfastError(error));
    yieldHere(vm).then(() => reply.ok(null), failed);
  });

  /** The status of the lock, after waiting for one that is about to be free, for two lease durations at most. A host
   * that holds it for repair is asked to give it up. The last moment of a lease is waited out, because the voters may
   * have called it free already to the host that has sent this one (`inTouchSince` in lease/voter.ts). */
  async function statusToTake(vm: VmId): Promise<LockStatus> {
    const latestMs = clock.now() + 2 * options.timings.leaseDurationMs;
    for (;;) {
      const now = await status(vm);
      const { holder: other, use, remainingMs } = now;
      if (other === null || other === self || remainingMs === 0) return now;
      if (clock.now() > latestMs) return now;
      if (use === 'repair') {
        // If that host does not answer, its lease ends by itself.
        await peer.ask(other, 'lock.yield', { vm }, statusTimeoutMs).catch(() => undefined);
        await pause(clock, yieldPauseMs);
      } else if (remainingMs <= options.timings.heartbeatIntervalMs) {
        await pause(clock, remainingMs);
      } else return now;
    }
  }

  /** A lock counts as free until it is confirmed, so one that names a living host may be that of a rival. */
  function mayBeJustTaken({ holder: other, remainingMs }: LockStatus): boolean {
    return remainingMs === 0 && other !== null && other !== self && peer.isConnected(other);
  }

  async function lock(
    vm: VmId,
    wanted: LockOptions = {},
    assert: (record: NamespaceRecord) => void = assertReady,
  ): Promise<Epoch> {
    assertSupportedWithDisks(directory, known(vm));
    if (wanted.use !== 'repair') await yieldHere(vm);
    await releasing.get(vm);
    if (holder.isHeld(vm)) {
      throw new HoldfastError(
        'already-running',
        `${self} holds the lock of VM ${known(vm).name} already`,
      );
    }
    if (busy.has(vm)) {
      throw new HoldfastError(
        'conflict',
        `${self} is changing the lock of VM ${known(vm).name} just now`,
      );
    }
    const byHa = wanted.onlyIfProtected === true && wanted.endProtection !== true;
    busy.add(vm);
    let asked = false;
    try {
      // Asking first keeps a futile attempt from disturbing the register of a running VM.
      let before = await (wanted.use === 'repair' ? status(vm) : statusToTake(vm));
      if (byHa && mayBeJustTaken(before)) {
        await pause(clock, confirmPauseMs);
        before = await statusToTake(vm);
      }
      if (before.remainingMs > 0 && before.holder !== self) throw held(known(vm), before);
      asked = true;
      const use = wanted.use === undefined ? {} : { use: wanted.use };
      // If this host gives up half-way, the change may still be committed much later, when the VM has gone on running
      // where it was. So this step contains nothing that would harm the VM then.
      const record = await records.changeNamespace(vm, (current) => {
        assertSupportedWithDisks(directory, current);
        if (wanted.onlyIfProtected) assertProtected(current, wanted.notSince);
        if (byHa) assertNotOvertaken(current, before, self);
        const locked: NamespaceRecord = {
          ...current,
          lock: {
            ...withoutUse(current.lock),
            holder: self,
            epoch: asEpoch(current.lock.epoch + 1),
            ...use,
          },
        };
        assert(locked);
        // The guest of that epoch has ended for good, so this is harmless however late it is committed.
        const isOver = wanted.notSince === current.lock.epoch;
        if (wanted.endProtection === true && isOver) return withoutProtection(locked);
        const { set } = wanted;
        return set === undefined ? locked : withMetadata(locked, set.service, set.key, set.value);
      });
      const { epoch } = record.lock;
      probe.reached({ at: 'lock.taken', vm, epoch, byHa });
      if (wanted.endProtection === true && isProtected(record)) await endProtection(record, epoch);
      await leased(record, epoch);
      log.info(`took the lock of ${record.name}`, { vm, epoch });
      return epoch;
    } catch (error) {
      // Whether or not the record names this host now, nothing of the VM runs here.
      if (asked) holder.drop(vm);
      throw error;
    } finally {
      busy.delete(vm);
    }
  }

  /** Ends the protection of a VM whose lock was just taken. No voter protects that lock yet, so HA may take it to start
   * the VM; then this rejects with `lock-held`. */
  async function endProtection(record: NamespaceRecord, epoch: Epoch): Promise<void> {
    await changeLocked(record.vm, epoch, withoutProtection).catch((error: unknown) => {
      throw isError(error, 'fenced') ? held(record, null) : error;
    });
  }

  /** Resolves when the lease of a newly taken lock is valid. */
  function leased(record: NamespaceRecord, epoch: Epoch): Promise<void> {
    hold(record, epoch);
    const until = clock.now() + options.timings.changeTimeoutMs;
    return new Promise((resolve, reject) => {
      const look = () => {
        if (holder.deadline(record.vm) !== null) resolve();
        else if (!holder.isHeld(record.vm)) reject(held(record, null));
        else if (clock.now() > until) {
          reject(
            new HoldfastError(
              'inaccessible',
              `VM ${record.name}: no majority of its voters confirms the lease`,
            ),
          );
        } else clock.after(10, look);
      };
      look();
    });
  }

  async function changeLocked(
    vm: VmId,
    epoch: Epoch,
    change: (record: NamespaceRecord) => NamespaceRecord,
  ): Promise<void> {
    const mine = (record: ObjectRecord | null) =>
      record?.kind === 'namespace' && record.lock.holder === self && record.lock.epoch === epoch;
    await records.changeNamespace(
      vm,
      (current) => {
        if (!mine(current))
          throw new HoldfastError('fenced', `the lock of ${current.name} is not ours`);
        return change(current);
      },
      mine,
    );
  }

  function release(vm: VmId, epoch: Epoch, protection: JsonValue | undefined): Promise<void> {
    return changeLocked(vm, epoch, (current) => {
      const free: NamespaceRecord = {
        ...current,
        lock: { ...withoutUse(current.lock), holder: null, epoch },
      };
      return protection === undefined ? free : withProtection(free, protection);
    });
  }

  async function unlock(vm: VmId, epoch: Epoch, protection?: JsonValue): Promise<void> {
    const heldEpoch = holder.heldEpoch(vm);
    if (heldEpoch !== null && heldEpoch !== epoch) {
      // This host has taken the lock again meanwhile, which ended the older lock.
      releases.delete(vm);
      return;
    }
    holder.drop(vm);
    adoptions.delete(vm);
    releases.set(vm, { epoch, protection });
    if (directory.namespace(vm) === null) {
      throw new HoldfastError('inaccessible', `VM ${vm} is not known on ${self} at present`);
    }
    busy.add(vm);
    const ending = release(vm, epoch, protection);
    releasing.set(
      vm,
      ending.catch(() => undefined),
    );
    try {
      await ending;
      probe.reached({ at: 'lock.released', vm, epoch });
      const state = readProtection(protection);
      if (state !== null) {
        probe.reached({ at: 'protection.set', vm, protected: state.protected, epoch: state.epoch });
      }
      log.info(`released the lock of ${known(vm).name}`, { vm, epoch });
      settled(vm);
    } catch (error) {
      // In a release only `changeLocked` says `fenced`; `conflict` may also mean that a register was too slow.
      if (isError(error, 'fenced') || isError(error, 'unknown-vm')) settled(vm);
      else throw error;
    } finally {
      busy.delete(vm);
      releasing.delete(vm);
    }
  }

  function settled(vm: VmId): void {
    releases.delete(vm);
    if (!holder.isHeld(vm)) holder.forget(vm);
  }

  /** Releases locks that name this host as the holder of VMs that it does not run. */
  function reconcile(): void {
    timer = clock.after(reconcileIntervalMs, reconcile);
    // VMs that do not concern this host are not even looked at: there may be 10,000. Locks that are held and are to
    // stay so are skipped, too: these are 156 records on each of 64 hosts, which nothing else looks at.
    const due = new Set<VmId>();
    for (const vm of ours) if (!holder.isHeld(vm) || releases.has(vm)) due.add(vm);
    for (const vm of releases.keys()) due.add(vm);
    for (const vm of holder.disowned()) due.add(vm);
    for (const vm of due) {
      const record = directory.namespace(vm);
      if (record === null) {
        if (directory.isRemoved(vm)) removed(vm);
        continue;
      }
      const { lock: current } = record;
      const isUnused = current.holder === self && !holder.isHeld(vm) && !busy.has(vm);
      const pending = releases.get(vm);
      if (!isUnused && pending === undefined) {
        if (!holder.isHeld(vm) && !busy.has(vm) && current.holder !== self) holder.forget(vm);
        continue;
      }
      if (busy.has(vm)) continue;
      holder.disown(vm);
      const epoch = pending?.epoch ?? current.epoch;
      unlock(vm, epoch, pending?.protection).catch((error: unknown) => {
        log.debug(`lock of ${record.name} is not released yet: ${String(error)}`);
      });
    }
  }

  async function reconfirmNow(vm: VmId, epoch: Epoch): Promise<void> {
    const mine = (record: ObjectRecord | null) =>
      record?.kind === 'namespace' && record.lock.holder === self && record.lock.epoch === epoch;
    let now: ObjectRecord;
    try {
      now = await records.changeNamespace(
        vm,
        (current) => {
          if (!mine(current))
            throw new HoldfastError('fenced', 'the lock has gone to somebody else');
          return current;
        },
        mine,
      );
    } catch (error) {
      if (isError(error, 'fenced') || isError(error, 'unknown-vm')) holder.lost(vm, epoch);
      else log.debug(`lock of ${vm} could not be looked at: ${String(error)}`);
      return;
    }
    if (!mine(now)) holder.lost(vm, epoch);
  }

  return {
    status,
    lock,
    changeLocked,
    unlock,
    holdNew: (record) => leased(record, record.lock.epoch),
    adopt,
    onYield(yielded) {
      yieldHere = yielded;
    },
    reconfirm(vm, epoch) {
      if (reconfirming.has(vm)) return;
      reconfirming.add(vm);
      void reconfirmNow(vm, epoch).finally(() => reconfirming.delete(vm));
    },
    busy(vm, isBusy) {
      if (isBusy) busy.add(vm);
      else busy.delete(vm);
    },
    start: reconcile,
    stop: () => timer?.cancel(),
  };
}

/** Keeps the fields that a newer build has added. */
function withoutUse(lock: Lock): Lock {
  const { use: _, ...rest } = lock;
  return rest;
}

function withProtection(record: NamespaceRecord, protection: JsonValue): NamespaceRecord {
  return withMetadata(record, haService, protectionKey, protection);
}

function withoutProtection(record: NamespaceRecord): NamespaceRecord {
  const state = protectionOf(record);
  if (state === null) return record;
  return withProtection(record, { ...state, protected: false, epoch: record.lock.epoch });
}

function withMetadata(
  record: NamespaceRecord,
  service: string,
  key: string,
  value: JsonValue,
): NamespaceRecord {
  const entries = { ...record.metadata[service], [key]: value };
  return { ...record, metadata: { ...record.metadata, [service]: entries } };
}

/** Looks at the register's record, because the directory may not know yet that the VM is complete. */
function assertReady(record: NamespaceRecord): void {
  if (record.lifecycle === 'ready') return;
  throw new HoldfastError('conflict', `VM ${record.name} is ${record.lifecycle}`);
}

function assertProtected(record: NamespaceRecord, notSince?: Epoch): void {
  const state = protectionOf(record);
  if (state?.protected !== true) {
    throw new HoldfastError('not-protected', `VM ${record.name} is not protected any more`);
  }
  if (notSince !== undefined && state.epoch > notSince) {
    throw new HoldfastError('conflict', `VM ${record.name} has been started since`);
  }
}

/** Throws if another host has taken the lock to run the VM since the voters called it free. Only some of them may
 * protect that lock yet: to reach for it now could leave both hosts without a majority for seconds. */
function assertNotOvertaken(record: NamespaceRecord, free: LockStatus, self: HostId): void {
  const { holder, epoch, use } = record.lock;
  if (epoch <= free.epoch || holder === null || holder === self || use !== undefined) return;
  throw new HoldfastError('lock-held', `VM ${record.name}: ${holder} has just taken its lock`);
}

function isProtected(record: NamespaceRecord): boolean {
  return protectionOf(record)?.protected === true;
}

function held(record: NamespaceRecord, status: LockStatus | null): HoldfastError {
  const who = status?.holder ?? 'another host';
  const time = status === null ? '' : `, for another ${Math.ceil(status.remainingMs)} ms at least`;
  return new HoldfastError('lock-held', `VM ${record.name}: its lock is held by ${who}${time}`);
}
