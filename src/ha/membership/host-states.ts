// The state machine of hosts, with vSphere's names: what each state means, which may follow which, and the one place
// where a state is set. A host's own state follows from the election. The states of the others are derived from their
// heartbeats, so intermediate states may be missed.

import type { HostId } from '../../model/ids.ts';
import type { Log } from '../../ports/log.ts';
import type { HostState } from '../api.ts';

const hostStates: Readonly<Record<HostState, string>> = {
  unknown: 'not seen since this agent started, but possibly running VMs',
  initializationError: 'the agent could not start; it takes no part',
  election: 'reaches no master and takes part in electing one',
  master: 'manages the VMs of its partition of the HA network',
  connectedToMaster: 'follows a master that it reaches',
  networkPartitionedFromMaster: 'not in our partition of the HA network, but alive',
  networkIsolated: 'reaches no other member on either network; it is master of itself alone',
  hostDown: 'reachable on neither network; its VMs may run elsewhere once their locks are free',
};

const own: Readonly<Record<HostState, readonly HostState[]>> = {
  unknown: ['election', 'initializationError'],
  initializationError: [],
  election: ['master', 'connectedToMaster', 'networkIsolated'],
  master: ['election', 'connectedToMaster', 'networkIsolated'],
  connectedToMaster: ['election'],
  networkIsolated: ['election', 'master', 'connectedToMaster'],
  networkPartitionedFromMaster: [],
  hostDown: [],
};

const linked: readonly HostState[] = ['election', 'master', 'connectedToMaster'];
const silent: readonly HostState[] = ['networkPartitionedFromMaster', 'hostDown'];

const seen: Readonly<Record<HostState, readonly HostState[]>> = {
  unknown: [...linked, ...silent],
  initializationError: [],
  election: [...linked, ...silent],
  master: [...linked, ...silent],
  connectedToMaster: [...linked, ...silent],
  networkPartitionedFromMaster: [...linked, ...silent],
  networkIsolated: [],
  hostDown: [...linked, ...silent],
};

export class HostStates {
  readonly #self: HostId;
  readonly #log: Log;
  readonly #states = new Map<HostId, HostState>();

  constructor(self: HostId, log: Log) {
    this.#self = self;
    this.#log = log;
  }

  get(host: HostId): HostState {
    return this.#states.get(host) ?? 'unknown';
  }

  set(host: HostId, next: HostState, why: string): void {
    const before = this.get(host);
    if (before === next) return;
    const allowed = host === this.#self ? own : seen;
    if (!allowed[before].includes(next)) {
      // This is a bug, but it only affects status output: it must not abort a failover.
      this.#log.error(`${host} should not go from ${before} to ${next} (${why})`);
    }
    this.#states.set(host, next);
    // Log at `info` what matters. Of other hosts, that is nothing for an agent, and for a master which ones it loses or
    // regains.
    const ours = this.get(this.#self);
    const isMaster = ours === 'master' || ours === 'networkIsolated';
    const isNotable = isMaster && (silent.includes(before) || silent.includes(next));
    const level = host === this.#self || isNotable ? 'info' : 'debug';
    this.#log[level](`${host}: ${before} -> ${next} (${why})`, { means: hostStates[next] });
  }

  /** Forgets a host that is no longer a member. */
  forget(host: HostId): void {
    this.#states.delete(host);
  }
}
