// This host's replica of the policy map. It is kept in a small file and exchanged with the other hosts by gossip: the
// whole map after each change and on each new session, and its digest periodically, in case a message was lost.

import { asHoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Timings } from '../../model/limits.ts';
import { policyText } from '../../model/policy.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { SmallFile } from '../../ports/small-file.ts';
import type { PolicyMessages } from './messages.ts';
import {
  digestOf,
  entriesOf,
  merged,
  type PolicyMap,
  policiesOf,
  policyNamed,
  readPolicyMap,
} from './policy-map.ts';

export interface PolicyReplicaOptions {
  /** This host's peers, one for each of its networks. */
  readonly peers: readonly Peer[];
  readonly file: SmallFile;
  readonly clock: Clock;
  readonly timings: Timings;
  readonly log: Log;
}

type PolicyPeer = TypedPeer<PolicyMessages>;

export class PolicyReplica {
  readonly self: string;
  readonly #options: PolicyReplicaOptions;
  readonly #peers: readonly PolicyPeer[];
  #map: PolicyMap = new Map();
  /** Fields of the file that a newer release has added. */
  #otherFields: Readonly<Record<string, JsonValue>> = {};
  /** False while the map has entries from other hosts that are not in the file yet. */
  #isSaved = true;
  #isStopped = false;
  #digestTimer: Timer | null = null;
  #loading: Promise<void> | null = null;
  #changes: Promise<unknown> = Promise.resolve();

  constructor(options: PolicyReplicaOptions) {
    this.#options = options;
    this.self = options.peers[0]?.self ?? '';
    this.#peers = options.peers.map((peer) => typedPeer<PolicyMessages>(peer));
    for (const peer of this.#peers) this.#listen(peer);
  }

  get map(): PolicyMap {
    return this.#map;
  }

  /** Reads the file, unless that has succeeded before. */
  loaded(): Promise<void> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = null;
      throw error;
    });
    return this.#loading;
  }

  /** Applies changes one at a time, and resolves to whether anything was written. A local change takes effect only when
   * it is durable. One that `isReceived` takes effect at once, even if this host cannot save it yet: the other hosts
   * have it and act on it. */
  change(edit: (map: PolicyMap) => PolicyMap, { isReceived = false } = {}): Promise<boolean> {
    const changed = this.#changes.then(async () => {
      await this.loaded();
      const next = edit(this.#map);
      if (next === this.#map && this.#isSaved) return false;
      if (isReceived) {
        this.#isSaved = false;
        this.#adopt(next);
      }
      const content = { policies: entriesOf(next), ...this.#otherFields };
      await this.#options.file.write(`${JSON.stringify(content, null, 1)}\n`);
      this.#isSaved = true;
      this.#adopt(next);
      for (const peer of this.#peers) {
        peer.sendAll(othersOn(peer), 'cluster.policies', entriesOf(this.#map));
      }
      return true;
    });
    this.#changes = changed.catch(() => undefined);
    return changed;
  }

  stop(): void {
    this.#isStopped = true;
    this.#digestTimer?.cancel();
  }

  async #load(): Promise<void> {
    const text = await this.#options.file.read();
    if (text !== null) this.#adopt(merged(this.#map, this.#parse(text)));
  }

  #parse(text: string): PolicyMap {
    try {
      const { policies = null, ...rest } = JSON.parse(text) as Record<string, JsonValue>;
      this.#otherFields = rest;
      return readPolicyMap(policies);
    } catch (error) {
      // The other hosts have the same policies, and will send them.
      this.#options.log.error(
        `the policy file of ${this.self} is unreadable; restoring it from the other hosts: ${String(error)}`,
      );
      return new Map();
    }
  }

  /** No timer runs, and nothing is sent, while the map is empty. */
  #adopt(next: PolicyMap): void {
    this.#map = next;
    if (next.size > 0 && this.#digestTimer === null && !this.#isStopped) this.#sendDigests();
  }

  #sendDigests(): void {
    const { clock, timings } = this.#options;
    this.#digestTimer = clock.after(timings.directorySyncMs, () => this.#sendDigests());
    if (!this.#isSaved) this.#inBackground(this.change((map) => map));
    for (const peer of this.#peers) {
      peer.sendAll(othersOn(peer), 'cluster.policyDigest', digestOf(this.#map));
    }
  }

  #listen(peer: PolicyPeer): void {
    const sendMap = (to: HostId) => {
      if (this.#map.size === 0 || this.#isStopped) return;
      peer.send(to, 'cluster.policies', entriesOf(this.#map));
    };
    peer.on('cluster.policies', (from, entries) => this.#receive(from, readPolicyMap(entries)));
    peer.on('cluster.policyDigest', (from, digest) => {
      if (digest === digestOf(this.#map)) return;
      sendMap(from);
      if (this.#map.size === 0) peer.send(from, 'cluster.policyDigest', digestOf(this.#map));
    });
    peer.onSession((host, isUp) => {
      if (isUp) this.#inBackground(this.loaded().then(() => sendMap(host)));
    });
  }

  #receive(from: HostId, received: PolicyMap): void {
    const before = this.#map;
    this.#inBackground(
      this.change((map) => merged(map, received), { isReceived: true }).then((hasChanged) => {
        if (hasChanged) this.#warnOfReplacements(before, from);
      }),
    );
  }

  /** Two partitions may have given one name to different policies. The merge keeps one of them. */
  #warnOfReplacements(before: PolicyMap, from: HostId): void {
    for (const [name, policy] of policiesOf(before)) {
      const now = policyNamed(this.#map, name);
      if (now === null || policyText(now) === policyText(policy)) continue;
      this.#options.log.warn(
        `policy ${name} changed from ${policyText(policy)} to ${policyText(now)}, the version of ${from}; existing objects are not affected`,
      );
    }
  }

  #inBackground(work: Promise<unknown>): void {
    work.catch((error: unknown) => {
      if (!this.#isStopped) this.#options.log.warn(`policies: ${asHoldfastError(error).message}`);
    });
  }
}

function othersOn(peer: PolicyPeer): HostId[] {
  return peer.connected().filter((host) => host !== peer.self);
}
