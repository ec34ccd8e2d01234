// Samples /proc for which processes run which VM, and whether they are stopped. It trusts only the kernel, not
// Holdfast. A stopped guest (SIGSTOP) cannot write and does not count as running, nor does one that is being killed.
// Neither does a process that waits for a migration (incoming.ts). Two running guests of one VM violate the single-instance invariant.

import { join } from 'node:path';
import { guestIn } from '../host.ts';
import {
  isAlive,
  isBeingKilled,
  listPids,
  mentions,
  readArguments,
  readStat,
} from '../infra/processes.ts';
import { IncomingGuest, isIncoming, startsStopped } from './incoming.ts';
import type { Change, InstanceState } from './instances.ts';

/** How long a new process is re-examined: just after a fork it shows its parent's command line. */
const settledAfterMs = 2000;

export interface Watched {
  /** Names of the hosts by their folders, which the command lines of their guests name. */
  readonly hosts: ReadonlyMap<string, string>;
  /** Ids of VMs. */
  readonly vms: readonly string[];
}

/** Several guests of one VM ran at the same time. */
export interface DoubleRun {
  readonly at: number;
  readonly vm: string;
  readonly hosts: readonly string[];
}

export interface Sample {
  readonly changes: readonly Change[];
  readonly doubled: readonly DoubleRun[];
}

interface Known {
  readonly firstSeen: number;
  guest: Pick<Change, 'vm' | 'host' | 'hasMigratedIn'> | null;
  /** Set while the process is a guest that has never run. */
  incoming?: IncomingGuest | undefined;
  state: InstanceState;
}

export class Sampler {
  readonly #watched: Watched;
  readonly #root: string;
  #known = new Map<number, Known>();
  /** VMs that were reported as doubled, and still are. */
  readonly #doubled = new Set<string>();

  constructor(watched: Watched, root = '/proc') {
    this.#watched = watched;
    this.#root = root;
  }

  /** Looks once, at `now` milliseconds since 1970. */
  sample(now: number): Sample {
    const changes: Change[] = [];
    const known = new Map<number, Known>();
    const running = new Map<string, number[]>();
    const note = (pid: number, entry: Known, state: InstanceState): void => {
      if (entry.guest === null || entry.state === state) return;
      entry.state = state;
      changes.push({ at: now, pid, ...entry.guest, state });
    };
    for (const pid of listPids(this.#root)) {
      const entry = this.#known.get(pid) ?? { firstSeen: now, guest: null, state: 'gone' };
      if (entry.guest === null && now - entry.firstSeen <= settledAfterMs) {
        Object.assign(entry, this.#identify(pid));
      }
      if (entry.incoming !== undefined) {
        const hasRun = entry.incoming.hasRun();
        // Read afterwards: once the process has exited, the files may be those of the VM's next guest.
        if (this.#stateOf(pid, false) === 'gone') continue;
        if (hasRun) entry.incoming = undefined;
      }
      if (entry.guest !== null && entry.incoming === undefined) {
        const state = this.#stateOf(pid, entry.state === 'running');
        note(pid, entry, state);
        if (state === 'gone') continue; // its number may be given to another process
        const { vm } = entry.guest;
        if (state === 'running') running.set(vm, [...(running.get(vm) ?? []), pid]);
      }
      known.set(pid, entry);
    }
    for (const [pid, entry] of this.#known) if (!known.has(pid)) note(pid, entry, 'gone');
    this.#known = known;
    return { changes, doubled: this.#doubles(running, now) };
  }

  #doubles(running: ReadonlyMap<string, readonly number[]>, now: number): DoubleRun[] {
    const found: DoubleRun[] = [];
    for (const vm of this.#watched.vms) {
      // The processes were read one after the other. Only those that still run after the last one was read ran
      // together.
      const seen = running.get(vm) ?? [];
      const pids =
        seen.length < 2 ? seen : seen.filter((pid) => this.#stateOf(pid, false) === 'running');
      if (pids.length < 2) this.#doubled.delete(vm);
      else if (!this.#doubled.has(vm)) {
        this.#doubled.add(vm);
        const hosts = pids.map((pid) => this.#known.get(pid)?.guest?.host ?? '?');
        found.push({ at: now, vm, hosts });
      }
    }
    return found;
  }

  #identify(pid: number): Pick<Known, 'guest' | 'incoming'> {
    const args = readArguments(pid, this.#root);
    const vm = guestIn(args, this.#watched.vms);
    if (vm === null) return { guest: null };
    for (const [folder, host] of this.#watched.hosts) {
      if (!mentions(args, folder)) continue;
      const incoming = new IncomingGuest(join(folder, 'run', vm));
      if (isIncoming(args)) return { guest: { vm, host, hasMigratedIn: true }, incoming };
      return { guest: { vm, host }, ...(startsStopped(args) ? { incoming } : {}) };
    }
    return { guest: null };
  }

  /** `quick` skips the check for a pending SIGKILL, for a process that was running before and most likely still is. */
  #stateOf(pid: number, quick: boolean): InstanceState {
    const stat = readStat(pid, this.#root);
    if (!isAlive(stat) || stat.exiting) return 'gone';
    if (stat.state === 'T' || stat.state === 't') return 'paused';
    return !quick && isBeingKilled(pid, this.#root) ? 'gone' : 'running';
  }
}
