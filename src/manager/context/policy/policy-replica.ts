// This host's replica of the policy map. It is kept in a small file and exchanged with the other hosts by gossip: the
// whole map after each change and on each new session, and its digest periodically, in case a message was lost.

import type { HostId } from '../../../model/ids.ts';
import type { JsonValue } from '../../../model/json.ts';
import { hasLost, reportLoss } from '../../../model/settings/lost-changes.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import type { Environment } from '../../../peer/environment.ts';
import { gossipTargets } from '../../../peer/gossip-targets.ts';
import type { Peer } from '../../../peer/peer.ts';
import { ReplicatedMap } from '../../../peer/replicated-map.ts';
import { type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import type { Job } from '../../../ports/jobs.ts';
import type { SmallFile } from '../../../ports/small-file.ts';
import type { PolicyMessages } from './messages.ts';
import {
  digestOf,
  type Entry,
  entriesOf,
  mergeRules,
  newEntry,
  nextCounter,
  type PolicyMap,
  readPolicyMap,
} from './policy-map.ts';

export interface PolicyReplicaOptions
  extends Pick<Environment, 'jobs' | 'timings' | 'log' | 'emit'> {
  /** This host's peers, one for each of its networks. */
  readonly peers: readonly Peer[];
  readonly file: SmallFile;
  readonly settings: Pick<ClusterSettings, 'edit'>;
}

const fetchTimeoutMs = 1000;

type PolicyPeer = TypedPeer<PolicyMessages>;

export class PolicyReplica {
  readonly self: string;
  readonly #options: PolicyReplicaOptions;
  readonly #peers: readonly PolicyPeer[];
  readonly #replica = new ReplicatedMap<Entry>({
    ...mergeRules,
    onChange: () => this.#startGossip(),
    onReplaced: (before, after) => {
      if (hasLost(this.self, before, after))
        reportLoss(this.#options.emit, 'policy', before.name || 'default', before, after);
    },
    write: (map) => {
      const content = { policies: entriesOf(map), ...this.#otherFields };
      return this.#options.file.write(`${JSON.stringify(content, null, 1)}\n`);
    },
  });
  /** Fields of the file that a newer release has added. */
  #otherFields: Readonly<Record<string, JsonValue>> = {};
  readonly #gossip: Job;
  #rounds = 0;
  #loading: Promise<void> | null = null;

  constructor(options: PolicyReplicaOptions) {
    this.#options = options;
    this.self = options.peers[0]?.self ?? '';
    this.#peers = options.peers.map((peer) => typedPeer<PolicyMessages>(peer));
    const spec = { intervalMs: options.timings.directorySyncMs, atTick: true };
    this.#gossip = options.jobs.add('policy-gossip', {
      ...spec,
      run: () => this.#sendDigests(this.#rounds++),
    });
    for (const peer of this.#peers) this.#listen(peer);
  }

  get map(): PolicyMap {
    return this.#replica.entries;
  }

  /** Reads the file, unless that has succeeded before. */
  loaded(): Promise<void> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = null;
      throw error;
    });
    return this.#loading;
  }

  /** `check` gets the latest map, and throws to refuse the change. */
  async change(name: string, value: Entry['value'], check: (map: PolicyMap) => void) {
    await this.loaded();
    await this.#options.settings.edit(async (_, fenced) => {
      await Promise.allSettled(this.#peers.flatMap((peer) => this.#fetchAll(peer)));
      await fenced(nextCounter(this.map), async (counter) => {
        await this.#replica.add((map) => {
          check(map);
          return newEntry(map, name, value, [counter, this.self]);
        });
        this.#sendToAll();
      });
    });
  }

  async #load(): Promise<void> {
    const text = await this.#options.file.read();
    if (text !== null) this.#replica.load(this.#parse(text));
    this.#startGossip();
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
  #startGossip(): void {
    if (this.map.size > 0 && this.#gossip.isStopped) this.#gossip.start('now');
  }

  #sendDigests(round: number): void {
    this.#inBackground(this.#save());
    for (const peer of this.#peers) {
      peer.sendAll(gossipTargets(peer, round), 'cluster.policyDigest', digestOf(this.map));
    }
  }

  #listen(peer: PolicyPeer): void {
    const sendMap = (to: HostId) => {
      if (this.map.size === 0 || this.#options.jobs.isStopped) return;
      peer.send(to, 'cluster.policies', entriesOf(this.map));
    };
    peer.on('cluster.policies', (_, entries) => this.#inBackground(this.#receive(entries)));
    peer.serve('cluster.fetchPolicies', () => this.loaded().then(() => entriesOf(this.map)));
    peer.on('cluster.policyDigest', (from, digest) => {
      if (digest === digestOf(this.map)) return;
      sendMap(from);
      if (this.map.size === 0) peer.send(from, 'cluster.policyDigest', digestOf(this.map));
    });
    peer.onSession((host, isUp) => {
      if (isUp) this.#inBackground(this.loaded().then(() => sendMap(host)));
    });
  }

  #fetchAll(peer: PolicyPeer): Promise<void>[] {
    return othersOn(peer).map(async (host) =>
      this.#receive(await peer.ask(host, 'cluster.fetchPolicies', null, fetchTimeoutMs)),
    );
  }

  async #receive(entries: JsonValue): Promise<void> {
    await this.loaded();
    this.#replica.receive(readPolicyMap(entries).values());
    await this.#save();
  }

  async #save(): Promise<void> {
    if (await this.#replica.save()) this.#sendToAll();
  }

  #sendToAll(): void {
    const entries = entriesOf(this.map);
    for (const peer of this.#peers) peer.sendAll(othersOn(peer), 'cluster.policies', entries);
  }

  #inBackground(work: Promise<unknown>): void {
    void this.#gossip.attempt('', () => work);
  }
}

function othersOn(peer: PolicyPeer): HostId[] {
  return peer.connected().filter((host) => host !== peer.self);
}
