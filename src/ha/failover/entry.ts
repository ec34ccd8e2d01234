// One VM that should run and does not. A table of stages says where it can be in its failover, and `enter` is the only
// way to change its stage. An entry is in exactly one stage, so a VM is on exactly one list and none is lost.

import type { HostId, VmId } from '../../model/ids.ts';
import type { WaitReason } from '../../model/recovery.ts';
import type { HaRules, RestartPriority } from '../../model/vm/vm.ts';
import type { Log } from '../../ports/log.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import type { Need } from '../placement/placement.ts';

/** A protected VM that no agent of the partition reports as running. */
export interface Candidate extends Need, HaRules {
  readonly vm: VmId;
  readonly name: string;
  /** Version of the definition that its needs and rules are from. */
  readonly specVersion?: number | undefined;
  readonly from: HostId | null;
  /** Time of the last sign of life: of the failed host, or of the guest if its host lives. */
  readonly failedAtMs: number;
  /** The living host on which the guest ended, by itself or as `hasHung` and `hasStood` say; null: there is none. */
  readonly prefer: HostId | null;
  /** `from` lives, and the guest is paused there because its host can not use its objects. */
  readonly isCutOff: boolean;
  /** The guest hung on `from`, which ended it for that. */
  readonly hasHung: boolean;
  /** The lease had lapsed on `from`, which ended the guest for that, as its isolation response says. */
  readonly hasStood: boolean;
  /** The master has never reached the VM's namespace object. For all it knows, the VM is switched off, or runs where
   * that object is. */
  readonly isHearsay: boolean;
}

type Stage = 'candidate' | 'asking' | 'restart' | 'reaching' | 'starting' | 'unsettled' | 'waiting';

interface StageRow {
  readonly means: string;
  readonly next: readonly Stage[];
}

const stages: Readonly<Record<Stage, StageRow>> = {
  candidate: {
    means: 'nobody has asked yet whether its lock is live',
    next: ['asking', 'waiting'],
  },
  asking: {
    means: 'its voters are being asked whether its lock is live',
    next: ['restart', 'waiting'],
  },
  restart: {
    means: 'on the restart list: its lock is free and its objects are accessible',
    next: ['reaching', 'starting', 'waiting'],
  },
  reaching: {
    means: 'on the restart list: the targets are being asked who reaches its objects',
    next: ['restart', 'waiting'],
  },
  starting: {
    means: 'on the restart list: a target has been told to start it',
    next: ['unsettled', 'waiting'],
  },
  unsettled: {
    means: 'it was or may have been started; the list of the target will show',
    next: ['candidate', 'waiting'],
  },
  waiting: {
    means:
      'on the wait list: nothing is done until what it waits for has come; then it may wait for more',
    next: ['candidate', 'restart', 'waiting'],
  },
};

/** Names of the lists, as the log tells them; null: the VM is on its way from one list to the next. */
const lists: Readonly<Record<Stage, string | null>> = {
  candidate: null,
  asking: null,
  restart: 'restart list',
  reaching: null,
  starting: 'starting',
  unsettled: 'unsettled',
  waiting: 'wait list',
};

const byPriority: readonly RestartPriority[] = ['highest', 'high', 'medium', 'low', 'lowest'];

/** What a waiting VM waits for. */
export interface Wait {
  readonly reason: WaitReason;
  readonly text: string;
  /** The VM is not tried again before this time, whatever happens. */
  readonly notBeforeMs: number;
  /** When to look at the VM again if nothing has happened by then. */
  lookAtMs: number;
}

/** Which hosts can reach the VM's objects (`hosts`), of those that were asked and answered (`asked`). */
export interface Reach {
  readonly atMs: number;
  readonly hosts: ReadonlySet<HostId>;
  readonly asked: ReadonlySet<HostId>;
}

export class Entry {
  candidate: Candidate;
  /** The last comparison found no host that runs the VM. */
  wanted = true;
  stage: Stage = 'candidate';
  wait: Wait | null = null;
  readonly createdMs: number;
  /** When the VM entered its stage. */
  sinceMs: number;
  /** When the lease was last renewed, by the word of the voters: their last sign of the lock's holder. */
  renewedAtMs = Number.NEGATIVE_INFINITY;
  /** The reason for waiting that was told last. */
  toldText = '';
  /** Failed starts in a row. */
  attempts = 0;
  /** What the voters said when they found the lock free; null: they must be asked. */
  freeLock: LockStatus | null = null;
  /** Since when only the VMs that this one starts after keep it from being started; null: they do not. */
  heldBackAtMs: number | null = null;
  announced = false;
  /** The target has started the VM, by its answer or its list. */
  started = false;
  target: HostId | null = null;
  /** Why it is not certain that the target runs the VM. If the target never reports it, this is why the start
   * failed. */
  doubt = '';
  /** The lock in the directory when the voters were last asked. */
  lockSeen = '';
  /** How often the voters have said that the lock is live. */
  lockAnswers = 0;
  /** A host of another partition has renewed the lock. */
  held = false;
  /** When to ask the voters again, at the latest. */
  askAtMs = 0;
  /** Number of the open question about who can reach the VM's objects. */
  question = 0;
  /** Targets that were of no use, with the free memory in bytes that each had then. Only more room makes one worth a
   * try. */
  readonly tried = new Map<HostId, number>();
  /** Why a target could not use a path that the VM needs; null: none of those in `tried` refused for that. */
  unseen: string | null = null;
  reach: Reach | null = null;
  /** How often a host that may be needed has not said in time whether it can reach the VM's objects. */
  unanswered = 0;
  /** The list that was logged last, and the whole of what was said. */
  #list = 'missing';
  #said = '';

  /** The host that reports the VM, as of the last comparison. */
  listedBy: HostId | null = null;
  /** Targets that could not start the VM, and until when their lists do not count: these may be older than the
   * answer. */
  readonly echoes = new Map<HostId, number>();

  constructor(candidate: Candidate, nowMs: number) {
    this.candidate = candidate;
    this.createdMs = nowMs;
    this.sinceMs = nowMs;
  }

  /** Takes over the needs and rules of a newer definition; returns whether there is one. */
  redefine(newer: Candidate): boolean {
    if ((newer.specVersion ?? 0) <= (this.candidate.specVersion ?? 0)) return false;
    const { from, failedAtMs, prefer, isCutOff, hasHung, hasStood } = this.candidate;
    this.candidate = { ...newer, from, failedAtMs, prefer, isCutOff, hasHung, hasStood };
    this.tried.clear();
    return true;
  }

  get vm(): VmId {
    return this.candidate.vm;
  }

  get name(): string {
    return this.candidate.name;
  }

  /** The VM with the smallest rank comes first. Within a priority, VMs that have not failed come first. Of these,
   * the first are those whose guests ended on living hosts: the room that they had is there, and others may have been
   * waiting for any. A VM that fails again and again comes after all others, because it would keep the last room from
   * them. */
  get rank(): number {
    const { priority, prefer } = this.candidate;
    const isHopeless = this.attempts >= haLimits.quickFailures;
    const level = byPriority.indexOf(priority) + (isHopeless ? byPriority.length : 0);
    return 4 * level + (this.attempts > 0 ? 2 : 0) + (prefer === null ? 1 : 0);
  }

  enter(stage: Stage, nowMs: number, log: Log, why: string, wait: Wait | null = null): void {
    if (!stages[this.stage].next.includes(stage) || (stage === 'waiting') !== (wait !== null)) {
      throw new Error(`${this.candidate.name} can not go from ${this.stage} to ${stage} (${why})`);
    }
    this.stage = stage;
    this.wait = wait;
    this.sinceMs = nowMs;
    const list = lists[stage];
    if (list === null || (stage === 'unsettled' && this.started)) return;
    this.#say(list, wait === null ? why : `${wait.reason}: ${wait.text}`, log);
  }

  /** The VM is on no list any more. */
  leave(log: Log, why: string): void {
    this.#say('done', why, log);
  }

  /** Logs one line for each change of list, or of the reason to be on it. */
  #say(list: string, why: string, log: Log): void {
    const before = this.#list;
    const said = `${list} (${why})`;
    if (said === this.#said || (list === before && this.wait === null)) return;
    this.#list = list;
    this.#said = said;
    const step = list === before ? said : `${before} -> ${said}`;
    log.info(`${this.name}: ${step}`, {
      vm: this.vm,
      means: stages[this.stage].means,
    });
  }
}

/** Sorts the restart list. */
export function compareEntries(a: Entry, b: Entry): number {
  return a.rank - b.rank || (a.vm < b.vm ? -1 : a.vm > b.vm ? 1 : 0);
}

/** The first sentence that is told about the VM's failure. */
export function failureText({
  name,
  from,
  prefer,
  isCutOff,
  hasHung,
  hasStood,
}: Candidate): string {
  if (hasHung) return `The guest of ${name} hung on ${from}, and was ended.`;
  if (hasStood) return `The lease of ${name} lapsed on ${from}, and its guest was ended for that.`;
  if (prefer !== null) return `The guest of ${name} ended by itself on ${prefer}.`;
  if (isCutOff) return `${name} stands: its host ${from} can not use its objects any more.`;
  return `${name} is protected, and ${from ?? 'its host'} does not run it any more.`;
}
