// The failover state of one VM that should run and does not. An entry is in exactly one stage, so a VM is on exactly
// one list and none is lost. Each stage carries its own data, a table gives the legal transitions, and `enter` is the
// only way to make one. What must outlive a stage is grouped by subject: presence, lock and placement.

import type { HostId, VmId } from '../../model/ids.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import type { Log } from '../../ports/log.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import type { Candidate } from './candidate.ts';

/** `freeLock` is the voters' answer that the lock is free. No VM is placed without one. */
export type Stage =
  | { readonly name: 'candidate' }
  | { readonly name: 'asking' }
  | { readonly name: 'restart'; readonly freeLock: LockStatus }
  | { readonly name: 'reaching'; readonly freeLock: LockStatus; readonly question: number }
  | Starting
  | Unsettled
  | { readonly name: 'waiting'; readonly wait: Wait; pollAtMs: number };

export interface Starting {
  readonly name: 'starting';
  readonly freeLock: LockStatus;
  readonly target: HostId;
  readonly orderedAtMs: number;
}

export interface Unsettled {
  readonly name: 'unsettled';
  readonly target: HostId;
  /** The target has answered that it started the VM. */
  readonly isAcknowledged: boolean;
  /** Why the start counts as failed if the target never lists the VM. */
  readonly failureReason: string;
  /** Since when the target's list has been awaited. */
  sinceMs: number;
}

/** What a waiting VM waits for. A wait with a `freeLock` leads back to the restart list; after any other, the voters
 * are queried again. A storage wait has none, because voters that were unreachable protect the lock again when they
 * return. With `writersSinceMs` it waits for a proof that its former guest is fenced; see writer-wait.ts. */
export type Wait = {
  readonly text: string;
  /** The VM is not tried again before this time, whatever happens. */
  readonly notBeforeMs?: number;
} & (
  | { readonly reason: 'storage'; readonly writersSinceMs?: number }
  | { readonly reason: 'disarmed' }
  | { readonly reason: 'lock'; readonly queryAtMs: number; readonly runsOn?: HostId }
  | CapacityWait
  | { readonly reason: 'dependency'; readonly freeLock: LockStatus }
  | { readonly reason: 'retry'; readonly freeLock: LockStatus | null }
);

interface CapacityWait {
  readonly reason: 'capacity';
  readonly freeLock: LockStatus;
  /** The interval at which hosts that were ruled out are tried again, if it is not the usual one. */
  readonly pollMs?: number;
  /** The VM would fit, but rules keep it away or the memory is reserved for other VMs. It stays in the plan, which ends
   * this wait. */
  readonly isDisplaced?: boolean;
}

/** The wait of a VM that the plan has displaced; null for any other stage. */
export function displacedWait(stage: Stage): CapacityWait | null {
  if (stage.name !== 'waiting' || stage.wait.reason !== 'capacity') return null;
  return stage.wait.isDisplaced === true ? stage.wait : null;
}

interface StageRow {
  readonly means: string;
  /** The name of the stage in the log; null for a stage that only leads from one list to the next. */
  readonly list: string | null;
  readonly next: readonly Stage['name'][];
}

const stages: Readonly<Record<Stage['name'], StageRow>> = {
  candidate: {
    means: 'its lock has not been queried yet',
    list: null,
    next: ['asking', 'waiting'],
  },
  asking: {
    means: 'its voters are being queried for its lock',
    list: null,
    next: ['restart', 'waiting'],
  },
  restart: {
    means: 'on the restart list: its lock is free and its objects are accessible',
    list: 'restart list',
    next: ['reaching', 'starting', 'waiting'],
  },
  reaching: {
    means: 'on the restart list: the targets are being asked whether they reach its objects',
    list: null,
    next: ['restart', 'waiting'],
  },
  starting: {
    means: 'on the restart list: a target has been ordered to start it',
    list: 'starting',
    next: ['unsettled', 'waiting'],
  },
  unsettled: {
    means: "it may have been started; the target's VM list will confirm it",
    list: 'unsettled',
    next: ['candidate', 'waiting'],
  },
  waiting: {
    means: 'on the wait list until the reason to wait has ended',
    list: 'wait list',
    next: ['candidate', 'restart', 'waiting'],
  },
};

/** What the hosts' VM lists say about the VM, as of the last comparison. */
interface Presence {
  /** The VM is protected, and no host runs it. */
  isMissing: boolean;
  listedBy: HostId | null;
  /** Targets that failed to start the VM, and until when their lists are ignored: a list may be older than the
   * failure. */
  readonly ignoreUntilMs: Map<HostId, number>;
}

/** What the queries of the VM's lock have shown so far. */
interface LockHistory {
  /** The lock in the directory at the last query (`lockFingerprint`). */
  fingerprint: string;
  /** How often the voters have answered that the lease is live. */
  liveAnswers: number;
  /** When the voters last saw the lease renewed. */
  renewedAtMs: number;
  /** A host in another partition keeps renewing the lease. */
  isHeldElsewhere: boolean;
  /** When the lease of a silent holder will have expired, by the last answer; null after any other answer. */
  expiresAtMs: number | null;
  /** By the last answer, its quorum needs a far witness. */
  isFar: boolean;
}

/** What the attempts to place the VM have shown so far. */
interface PlacementHistory {
  /** Targets that could not take the VM, with the free memory in bytes that each had then. Only more free memory makes
   * one worth another try. */
  readonly tried: Map<HostId, number>;
  /** Targets that had the capacity but did not reach the VM's objects, with the number of hosts that each reached
   * then. A change of that number makes one worth another try. */
  readonly unreached: Map<HostId, number>;
  /** The back-off of the polls while `unreached` stays the same. */
  unreachedPoll: { readonly hosts: string; readonly intervalMs: number } | null;
  /** Why a target in `tried` could not use a path that the VM needs; null if none refused for that reason. */
  pathError: string | null;
  /** Why a target in `tried` could not use Ceph or fence the VM's former guest; null if none refused for that reason. */
  storageError: string | null;
  /** How often all targets have refused for that reason. These are not failed attempts. */
  storageRounds: number;
  /** The last answers to `ha.canReach`, until a placement has used them. */
  reach: Reach | null;
  /** How often a host that may be needed has not answered `ha.canReach` in time. */
  reachTimeouts: number;
  /** Since when the VM has been blocked by its start dependencies; null if it is not. */
  blockedSinceMs: number | null;
  /** The target that was asked for a prestarted guest, until a start is ordered or that request is withdrawn. */
  prestartedOn: HostId | null;
}

/** Which hosts can reach the VM's objects (`hosts`), of those that answered. */
export interface Reach {
  readonly atMs: number;
  readonly hosts: ReadonlySet<HostId>;
  readonly answered: ReadonlySet<HostId>;
}

export class Entry {
  candidate: Candidate;
  readonly createdMs: number;
  /** Failed attempts in a row. */
  attempts = 0;
  /** Why the last start failed; null if none has. */
  lastFailure: string | null = null;
  readonly presence: Presence = { isMissing: true, listedBy: null, ignoreUntilMs: new Map() };
  readonly lock: LockHistory = {
    fingerprint: '',
    liveAnswers: 0,
    renewedAtMs: Number.NEGATIVE_INFINITY,
    isHeldElsewhere: false,
    expiresAtMs: null,
    isFar: false,
  };
  readonly writers = { isAsking: false, hasProofInSight: false };
  readonly placement: PlacementHistory = {
    tried: new Map(),
    unreached: new Map(),
    unreachedPoll: null,
    pathError: null,
    storageError: null,
    storageRounds: 0,
    reach: null,
    reachTimeouts: 0,
    blockedSinceMs: null,
    prestartedOn: null,
  };
  /** What users have been told, so that no event is repeated. */
  readonly reported = { failure: false, waitText: '' };
  readonly #log: Log;
  #stage: Stage = { name: 'candidate' };
  #logged = { list: 'missing', line: '' };

  constructor(candidate: Candidate, nowMs: number, log: Log) {
    this.candidate = candidate;
    this.createdMs = nowMs;
    this.#log = log;
  }

  get vm(): VmId {
    return this.candidate.vm;
  }

  get name(): string {
    return this.candidate.name;
  }

  get stage(): Stage {
    return this.#stage;
  }

  /** The host that was ordered to start the VM, while that start is unconfirmed. */
  get target(): HostId | null {
    const stage = this.#stage;
    return stage.name === 'starting' || stage.name === 'unsettled' ? stage.target : null;
  }

  /** The VM with the smallest rank comes first. Within a priority, VMs without failed attempts come first. Of these,
   * the first are those whose guests exited on live hosts: the capacity that they used is free now, and other VMs may
   * have been waiting for it. A VM that keeps failing comes after all others, or it would block the last free
   * capacity. */
  get rank(): number {
    const { priority, prefer } = this.candidate;
    const keepsFailing = this.attempts >= haLimits.quickFailures;
    const level =
      restartPriorities.indexOf(priority) + (keepsFailing ? restartPriorities.length : 0);
    return 4 * level + (this.attempts > 0 ? 2 : 0) + (prefer === null ? 1 : 0);
  }

  /** Adopts the needs and rules of a newer definition. Returns false if the definition is not newer. */
  redefine(newer: Candidate): boolean {
    if ((newer.specVersion ?? 0) <= (this.candidate.specVersion ?? 0)) return false;
    const { from, failedAtMs, prefer, isCutOff, hasHung, hasLeaseLapsed, isUnseen } =
      this.candidate;
    this.candidate = {
      ...newer,
      from,
      failedAtMs,
      prefer,
      isCutOff,
      hasHung,
      hasLeaseLapsed,
      ...(isUnseen && { isUnseen }),
    };
    this.reconsiderHosts();
    return true;
  }

  /** Forgets which targets were ruled out. */
  reconsiderHosts(): void {
    this.placement.tried.clear();
    this.placement.unreached.clear();
  }

  enter(stage: Stage, why: string): void {
    const from = this.#stage.name;
    if (!stages[from].next.includes(stage.name)) {
      throw new Error(`VM ${this.name} cannot go from ${from} to ${stage.name} (${why})`);
    }
    this.#stage = stage;
    const { list } = stages[stage.name];
    if (list === null || (stage.name === 'unsettled' && stage.isAcknowledged)) return;
    this.#logStep(list, why);
  }

  /** Logs that the failover of the VM is over. */
  leave(why: string): void {
    this.#logStep('done', why);
  }

  /** Logs one line for each change of list, or of the reason to wait. */
  #logStep(list: string, why: string): void {
    const before = this.#logged;
    const line = `${list} (${why})`;
    if (line === before.line || (list === before.list && this.#stage.name !== 'waiting')) return;
    this.#logged = { list, line };
    const step = list === before.list ? line : `${before.list} -> ${line}`;
    this.#log.info(`${this.name}: ${step}`, { vm: this.vm, means: stages[this.#stage.name].means });
  }
}
