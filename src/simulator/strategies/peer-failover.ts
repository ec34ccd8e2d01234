// Failover without a master. A peer queries the lock of a missing VM, waits until it is free and then for its own turn,
// and starts the VM locally if it reaches all its objects and has the capacity. Its turn comes after that of each host
// that placement would prefer; it does not ask why another host has let its turn pass. The product's state machine
// (ha/failover/) has a list and a notification for each of these steps; a peer only has one poll time per VM.

import type { Waiting } from '../../ha/api.ts';
import type { Candidate } from '../../ha/failover/candidate.ts';
import type { Note, NoteType } from '../../ha/failover/io.ts';
import { waitingText } from '../../ha/failover/wait-list.ts';
import { haLimits } from '../../ha/limits.ts';
import { choose, fits, type Target } from '../../ha/placement/placement.ts';
import { asHoldfastError } from '../../model/errors.ts';
import type { EventType } from '../../model/events.ts';
import type { WaitReason } from '../../model/ha/recovery.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { backoffMs, withJitter } from '../../model/primitives/backoff.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Probe } from '../../ports/probe.ts';
import type { Random } from '../../ports/random.ts';
import type { VmRunner } from '../../runner/api.ts';
import type { StorageAccess, StorageCatalog, StorageLocks } from '../../storage/api/storage.ts';

/** How long each host waits for each one before it. */
const turnMs = 500;

interface Case {
  readonly candidate: Candidate;
  dueMs: number;
  attempts: number;
  busy: boolean;
  wanted: boolean;
  announced: boolean;
  started: boolean;
  freeSinceMs: number | null;
  wait: { readonly reason: WaitReason; readonly text: string } | null;
}

interface PeerFailoverOptions {
  readonly self: HostId;
  readonly storage: StorageAccess & StorageCatalog & StorageLocks;
  readonly runner: VmRunner;
  readonly clock: Clock;
  readonly random: Random;
  readonly probe: Probe;
  /** Live hosts, including this one, with their free capacity. */
  readonly targets: () => readonly Target[];
  readonly isSilent: (host: HostId) => boolean;
  readonly onNote: (note: Note) => void;
  readonly emit: (type: EventType, text: string, vm: VmId, name: string) => void;
  readonly scheduleTurn: () => void;
}

export class PeerFailover {
  readonly #options: PeerFailoverOptions;
  readonly #cases = new Map<VmId, Case>();
  #startsInFlight = 0;
  #closed = false;

  constructor(options: PeerFailoverOptions) {
    this.#options = options;
  }

  /** Something became accessible. */
  storageChanged(): void {
    this.#pollNow((one) => one.wait?.reason === 'storage');
  }

  /** The VMs that run here changed, and with them the free capacity. */
  capacityChanged(): void {
    this.#pollNow((one) => one.wait?.reason === 'capacity');
  }

  metadataChanged(vms: readonly VmId[]): void {
    this.#pollNow((one) => one.wait === null && !one.started && vms.includes(one.candidate.vm));
  }

  /** `candidates`: all protected VMs that nobody reports as running. */
  advance(candidates: readonly Candidate[], nowMs: number): void {
    const wanted = new Map(candidates.map((candidate) => [candidate.vm, candidate]));
    for (const one of this.#cases.values()) {
      one.wanted = wanted.has(one.candidate.vm);
      if (!one.wanted && !one.busy) this.#end(one);
    }
    for (const candidate of candidates) {
      if (!this.#cases.has(candidate.vm)) this.#cases.set(candidate.vm, newCase(candidate, nowMs));
    }
    const inOrder = [...this.#cases.values()].sort(compareCases);
    for (const one of inOrder) if (!one.busy && one.dueMs <= nowMs) void this.#attempt(one);
  }

  nextWakeMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const one of this.#cases.values()) if (!one.busy) next = Math.min(next, one.dueMs);
    return next;
  }

  waiting(): Waiting[] {
    return [...this.#cases.values()].flatMap(({ candidate: { vm, name }, wait }) =>
      wait === null ? [] : [{ vm, name, ...wait }],
    );
  }

  close(): void {
    this.#closed = true;
  }

  #pollNow(isMeant: (one: Case) => boolean): void {
    const nowMs = this.#options.clock.now();
    for (const one of this.#cases.values()) if (isMeant(one)) one.dueMs = nowMs;
  }

  async #attempt(one: Case): Promise<void> {
    one.busy = true;
    try {
      if (await this.#mayStart(one)) await this.#start(one);
    } catch (error) {
      this.#later(one, 'retry', asHoldfastError(error, 'internal').message, haLimits.retry.minMs);
    }
    one.busy = false;
    // The case is not ended here: during the start, this host itself was the one that reported the VM as running.
    if (!this.#closed) this.#options.scheduleTurn();
  }

  /** Checks lock, objects, capacity and turn, in this order. What is missing decides when to poll again. */
  async #mayStart(one: Case): Promise<boolean> {
    const { storage, clock, targets, self, isSilent } = this.#options;
    const { vm, name } = one.candidate;
    if (!(await this.#isLockFree(one))) return false;
    if (this.#closed || !one.wanted) return false;
    const access = storage.accessibility([vm]).get(vm);
    if (access?.accessible !== true) {
      const text = access?.text ?? 'this host does not know the VM';
      return this.#later(one, 'storage', text, haLimits.slowPollMs);
    }
    this.#note(one, 'accessible', `All objects of VM ${name} are accessible`);
    const able = targets().filter(
      (target) => !isSilent(target.host) && fits(one.candidate, target),
    );
    const own = able.find((target) => target.host === self);
    if (own === undefined) {
      return this.#later(one, 'capacity', `${self} has no capacity for it`, haLimits.slowPollMs);
    }
    const before = preferred(able, own, one.candidate, storage.vm(vm)?.dataHosts ?? []);
    const turnAtMs = (one.freeSinceMs ?? clock.now()) + before.length * turnMs;
    if (clock.now() < turnAtMs) {
      const text = `it is the turn of ${before.join(', ')}`;
      return this.#later(one, 'lock', text, turnAtMs - clock.now(), false);
    }
    if (this.#startsInFlight >= haLimits.startsAtFirst) {
      const text = `${self} is starting other VMs`;
      return this.#later(one, 'retry', text, haLimits.listPauseMs, false);
    }
    return true;
  }

  async #isLockFree(one: Case): Promise<boolean> {
    const { storage, clock, isSilent } = this.#options;
    const { vm, name } = one.candidate;
    try {
      const { holder, remainingMs } = await storage.lockStatus(vm);
      if (remainingMs > 0) {
        one.freeSinceMs = null;
        if (holder !== null && isSilent(holder)) this.#announce(one);
        return this.#later(one, 'lock', `the lease of ${holder} has not expired yet`, remainingMs);
      }
    } catch (thrown) {
      const error = asHoldfastError(thrown);
      this.#announce(one);
      const isOut = error.code === 'inaccessible';
      const waitMs = isOut ? haLimits.slowPollMs : haLimits.retry.minMs;
      return this.#later(one, isOut ? 'storage' : 'retry', error.message, waitMs);
    }
    if (one.freeSinceMs !== null) return true;
    one.freeSinceMs = clock.now();
    this.#announce(one);
    this.#note(one, 'lockFree', `The lock of VM ${name} is free`);
    return true;
  }

  async #start(one: Case): Promise<void> {
    const { runner, self, probe } = this.#options;
    const { vm, name } = one.candidate;
    one.wait = null;
    one.started = false;
    this.#note(one, 'placed', `VM ${name} is placed on ${self}`);
    this.#startsInFlight += 1;
    probe.reached({ at: 'ha.restarting', vm, on: self });
    try {
      await runner.start(vm, { byHa: true });
      one.started = true;
      one.dueMs = this.#options.clock.now() + haLimits.settleMs; // until then it is reported
      this.#note(one, 'started', `VM ${name} was restarted on ${self}`);
    } catch (error) {
      this.#failed(one, asHoldfastError(error, 'guest-failed'));
    } finally {
      this.#startsInFlight -= 1;
    }
  }

  #failed(one: Case, { code, message }: ReturnType<typeof asHoldfastError>): void {
    const { clock, random, probe, self } = this.#options;
    probe.reached({ at: 'ha.restartFailed', vm: one.candidate.vm, on: self, code });
    if (code === 'not-protected') {
      one.dueMs = clock.now() + haLimits.dismissMs; // the directory will say so, too
      return;
    }
    this.#note(
      one,
      'failed',
      `VM ${one.candidate.name} could not be started on ${self}: ${message}`,
    );
    if (code === 'lock-held') {
      one.freeSinceMs = null; // another peer was quicker
      this.#later(one, 'lock', message, haLimits.retry.minMs);
    } else {
      one.attempts += 1;
      const wholeMs = backoffMs(haLimits.retry, one.attempts - 1);
      const reason = code === 'no-capacity' ? 'capacity' : 'retry';
      this.#later(one, reason, message, withJitter(wholeMs, random));
    }
  }

  #announce(one: Case): void {
    if (one.announced) return;
    one.announced = true;
    const { name, from } = one.candidate;
    this.#note(
      one,
      'detected',
      `Protected VM ${name} is no longer running on ${from ?? 'its host'}`,
    );
  }

  /** `isReported`: the wait is worth an event. */
  #later(one: Case, reason: WaitReason, text: string, afterMs: number, isReported = true): false {
    if (isReported && one.wait?.text !== text) {
      this.#note(one, 'waiting', waitingText(one.candidate.name, { reason, text }));
    }
    this.#options.probe.reached({ at: 'ha.waiting', vm: one.candidate.vm, reason });
    one.wait = { reason, text };
    one.dueMs = this.#options.clock.now() + Math.max(20, afterMs);
    return false;
  }

  #end(one: Case): void {
    this.#cases.delete(one.candidate.vm);
    this.#note(one, 'over', one.started ? 'it is running here' : 'it is no longer missing');
  }

  #note(one: Case, type: NoteType, text: string): void {
    const { self, clock, onNote, emit } = this.#options;
    if (this.#closed) return;
    const { candidate } = one;
    onNote({ type, candidate, atMs: clock.now(), host: self, text });
    if (type !== 'over') emit(`failover.${type}`, text, candidate.vm, candidate.name);
  }
}

function compareCases({ candidate: a }: Case, { candidate: b }: Case): number {
  const order = restartPriorities.indexOf(a.priority) - restartPriorities.indexOf(b.priority);
  return order || (a.vm < b.vm ? -1 : 1);
}

function newCase(candidate: Candidate, nowMs: number): Case {
  return {
    candidate,
    dueMs: nowMs,
    attempts: 0,
    busy: false,
    wanted: true,
    announced: false,
    started: false,
    freeSinceMs: null,
    wait: null,
  };
}

/** The hosts that placement would choose before this one. */
function preferred(
  able: readonly Target[],
  own: Target,
  { cpus, memoryBytes, prefer }: Candidate,
  dataHosts: readonly HostId[],
): HostId[] {
  const preferences = {
    cpus,
    memoryBytes,
    prefer,
    failedHosts: [],
    affinity: undefined,
    antiAffinityCounts: new Map<HostId, number>(),
    dataHosts,
  };
  return able
    .filter((target) => target !== own && choose([target, own], preferences) !== own.host)
    .map((target) => target.host);
}
