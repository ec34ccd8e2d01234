// The cluster settings as a last-writer-wins map, replicated by gossip. A writer sends its entry to every host that it
// reaches. Hosts also compare digests, and fetch what they lack. Users' edits take turns (turns.ts).
// See docs/internals/protocols/settings.md.

import { asHoldfastError, HoldfastError, isError, withHint } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Timings } from '../../model/limits.ts';
import { clockToleranceMs } from '../../model/monitoring/clocks.ts';
import { succeeds } from '../../model/primitives/succeeds.ts';
import { changedMeanwhile, type Fenced, type Precondition } from '../../model/settings/editor.ts';
import { ancestryAfter, hasLost, reportLoss } from '../../model/settings/lost-changes.ts';
import { reportEntry } from '../../model/settings/recorded-values.ts';
import {
  type ClusterSettings,
  type SetSetting,
  type SettingKind,
  type SettingValues,
  type SettingWrite,
  settingRules,
} from '../../model/settings/settings.ts';
import type { Environment } from '../../peer/environment.ts';
import { gossipTargets } from '../../peer/gossip-targets.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { inTime } from '../../ports/clock.ts';
import type { Job } from '../../ports/jobs.ts';
import type { Random } from '../../ports/random.ts';
import { installationOf } from '../members.ts';
import { checksumOfEntry, digestOf, type Entry, idOf, isEntry, nextCounter } from './entries.ts';
import { LocalCopy, type LocalCopyOptions } from './local-copy.ts';
import type { SettingMessages } from './messages.ts';
import { Turns } from './turns.ts';

const fetchTimeoutMs = 1000;
const saveTimeoutMs = 3000;

export interface SettingsOptions
  extends LocalCopyOptions,
    Pick<Environment, 'self' | 'jobs' | 'clock' | 'log' | 'emit'> {
  /** This host's peers, one for each of its networks. */
  readonly peers: readonly Peer[];
  readonly timings: Pick<Timings, 'directorySyncMs'>;
  readonly random: Pick<Random, 'id'>;
}

type SettingsPeer = TypedPeer<SettingMessages>;

export class GossipedSettings implements ClusterSettings {
  readonly #options: SettingsOptions;
  readonly #peers: readonly SettingsPeer[];
  readonly #copy: LocalCopy;
  readonly #turns: Turns;
  readonly #listeners = new Set<() => void>();
  /** HA and placement read settings in their inner loops. */
  readonly #byKind = new Map<string, ReadonlyMap<string, JsonValue>>();
  readonly #job: Job;
  /** Of gossip, since the last change. */
  #round = 0;
  #saveError: string | null = null;
  /** The entry `disarmed` of this version, with the steps of the cluster's time since it was written. */
  #moved: { readonly version: string; readonly value: JsonValue } | null = null;

  constructor(options: SettingsOptions) {
    this.#options = options;
    this.#job = options.jobs.add('settings-gossip', {
      intervalMs: options.timings.directorySyncMs,
      atTick: true,
      run: () => {
        this.#gossip(this.#round + 1);
        this.#copy.dropObsolete();
      },
    });
    this.#peers = options.peers.map((peer) => typedPeer<SettingMessages>(peer));
    this.#copy = new LocalCopy(options, () => this.#changed(), this.#reportIfLost.bind(this));
    this.#turns = new Turns({ ...options, hosts: () => this.#others() });
    for (const peer of this.#peers) this.#listen(peer);
  }

  get<Kind extends SettingKind>(kind: Kind, key = ''): SettingValues[Kind] | null {
    return this.all(kind).get(key) ?? null;
  }

  all<Kind extends SettingKind>(kind: Kind): ReadonlyMap<string, SettingValues[Kind]> {
    const values = this.#byKind.getOrInsertComputed(kind, () => {
      const entries = [...this.#copy.entries.values()].filter(
        (entry) =>
          entry.kind === kind &&
          entry.value !== null &&
          (entry.installation === undefined ||
            entry.installation === installationOf(this.#options.members, entry.key)),
      );
      entries.sort((a, b) => (a.key < b.key ? -1 : 1));
      return new Map(entries.map((entry) => [entry.key, this.#valueOf(entry)]));
    });
    return values as ReadonlyMap<string, SettingValues[Kind]>;
  }

  versionOf(kind: SettingKind, key: string): Entry['version'] | null {
    return this.#copy.entries.get(idOf({ kind, key }))?.version ?? null;
  }

  async catchUp(): Promise<void> {
    await Promise.all(
      this.#others().map((host) => this.#onAnyNetwork(host, (on) => this.#fetch(on, host))),
    );
  }

  /** Takes no turn. `ClusterSettings` allows that only for the kinds that need none. */
  async set<Kind extends SettingKind>(
    kind: Kind,
    value: SettingValues[Kind] | null,
    key = '',
    above = 0,
  ): Promise<SettingWrite> {
    // The new version must exceed all that this host can learn of, even if it has just started or lost its file.
    await this.catchUp();
    return this.#write(kind, () => {
      const entry = this.#newEntry(kind, key, value, this.#counterAbove(above));
      // An admin must hear of it if the other side of a partition has armed or disarmed HA.
      if (kind !== 'disarmed') return entry;
      return { ...entry, ancestry: ancestryAfter(this.#copy.entries.get(idOf(entry))) };
    });
  }

  edit<Result>(
    work: (set: SetSetting, fenced: Fenced) => Promise<Result>,
    condition?: Precondition,
  ): Promise<Result> {
    return this.#turns.run(async (fenced) => {
      await this.catchUp();
      const set = this.#setterOf(fenced);
      await condition?.();
      return work(set, fenced);
    });
  }

  readonly change: ClusterSettings['change'] = (kind, changed, key, condition) =>
    this.edit((set) => set(kind, changed(this.get(kind, key)), key), condition);

  /** A timed disarm keeps the time that it had left. Each host sees the step, so nothing is written. */
  timeStepped(byMs: number, wallTimeMs: number): void {
    const disarmed = this.get('disarmed');
    const entry = this.#copy.entries.get(idOf({ kind: 'disarmed', key: '' }));
    if (entry === undefined || disarmed === null || disarmed.until === null) return;
    const value = { since: disarmed.since + byMs, until: disarmed.until + byMs };
    // One that begins in the future was written before this cluster's clocks went wrong.
    if (value.since > wallTimeMs + clockToleranceMs) return;
    this.#moved = { version: entry.version.join(), value };
    this.#byKind.delete('disarmed');
  }

  isDamaged(): boolean {
    return this.#copy.isIncomplete;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Must be called at the start, and after each change of the member list. */
  membersChanged(): void {
    this.#copy.dropObsolete();
    if (this.#copy.entries.size > 0 || this.#copy.isIncomplete) this.#changed();
  }

  #others(): HostId[] {
    const { self, members } = this.#options;
    return members.list().flatMap(({ name }) => (name === self ? [] : [name]));
  }

  #setterOf(fenced: Fenced): SetSetting {
    const read = new Map(this.#copy.entries);
    return async (kind, value, key = '', above = 0) => {
      const make = (counter: number): Entry => {
        const plain = this.#newEntry(kind, key, value, counter);
        const parent = this.#copy.entries.get(idOf(plain));
        // It has come from the other side of a partition that has just ended.
        if (parent !== read.get(idOf(plain))) throw changedMeanwhile('The setting');
        const entry = { ...plain, ancestry: ancestryAfter(parent) };
        read.set(idOf(entry), entry);
        return entry;
      };
      const before = this.get(kind, key);
      return fenced(this.#counterAbove(above), async (counter) => {
        const written = await this.#write(kind, () => make(counter));
        reportEntry({ emit: this.#options.emit, settings: this }, { kind, key }, before, value);
        return written;
      });
    };
  }

  #counterAbove(above: number): number {
    return Math.max(nextCounter(this.#copy.entries), above + 1);
  }

  async #write(kind: SettingKind, make: () => Entry): Promise<SettingWrite> {
    if (this.#options.jobs.isStopped) throw new HoldfastError('stopped', 'The daemon is stopping');
    const entry = await this.#add(kind, make);
    const hosts = [this.#options.self, ...this.#others()];
    const saved = await Promise.all(hosts.map((host) => this.#saveOn(host, entry)));
    return {
      durableOn: hosts.filter((_, index) => saved[index]).sort(),
      pendingOn: hosts.filter((_, index) => !saved[index]).sort(),
    };
  }

  #reportIfLost(before: Entry, after: Entry): void {
    const { self, emit } = this.#options;
    if (!hasLost(self, before, after)) return;
    const { kind, key } = before;
    // These have random ids as their keys.
    const named =
      this.get('user', key) ?? this.get('firewallGroup', key) ?? this.get('privateNetwork', key);
    reportLoss(emit, kind, named?.name ?? key, before, after);
  }

  /** Puts a new entry into effect here. Most need no write for that, so that a host whose directory is full obeys. */
  async #add(kind: SettingKind, make: () => Entry): Promise<Entry> {
    if (settingRules[kind]?.mustBeSaved !== true) {
      const entry = make();
      this.#copy.receive([entry]);
      return entry;
    }
    return this.#copy.add(make).catch((error: unknown) => {
      if (!isError(error, 'disk-full') && !isError(error, 'disk-error')) throw error;
      const { self } = this.#options;
      throw withHint(error, `Make the directory of ${self} writable, or use another host.`);
    });
  }

  /** Resolves with whether the entry is durable on the host. */
  async #saveOn(host: HostId, entry: Entry): Promise<boolean> {
    const { self, clock } = this.#options;
    if (host !== self) {
      return this.#onAnyNetwork(host, (on) =>
        on.ask(host, 'settings.save', [entry], saveTimeoutMs),
      );
    }
    const late = () => new HoldfastError('timeout', 'The settings were not saved in time');
    return succeeds(inTime(clock, saveTimeoutMs, this.#copy.save(), late));
  }

  #valueOf({ kind, version, value }: Entry): JsonValue {
    const moved = this.#moved;
    return kind === 'disarmed' && version.join() === moved?.version ? moved.value : value;
  }

  #newEntry(kind: SettingKind, key: string, value: JsonValue, counter: number): Entry {
    const { isByHost, isRemovalFinal, isCredential } = settingRules[kind] ?? {};
    const credential = isCredential ? (value as { expiresAt: number; revoked: boolean }) : null;
    const isFinal = (isRemovalFinal && value === null) || credential?.revoked;
    const installation = isByHost ? installationOf(this.#options.members, key) : undefined;
    if (installation === null) throw new HoldfastError('unknown-host', `There is no host ${key}`);
    const entry: Entry = {
      kind,
      key,
      value,
      version: [counter, this.#options.self],
      ...(installation === undefined ? {} : { installation }),
      ...(isFinal ? { final: true } : {}),
      ...(credential === null ? {} : { expiresAt: credential.expiresAt }),
    };
    if (!isFinal && this.#copy.entries.get(idOf(entry))?.final) {
      throw new HoldfastError('conflict', `${kind} ${key} was revoked permanently`);
    }
    return entry;
  }

  /** Resolves to true at the first success, and to false if the request fails on every network. */
  #onAnyNetwork(host: HostId, ask: (peer: SettingsPeer) => Promise<unknown>): Promise<boolean> {
    return succeeds(Promise.any(this.#peers.filter((peer) => peer.isConnected(host)).map(ask)));
  }

  async #fetch(peer: SettingsPeer, host: HostId): Promise<void> {
    const known = [...this.#copy.entries.values()].map(checksumOfEntry);
    const { entries, incomplete } = await peer.ask(host, 'settings.fetch', known, fetchTimeoutMs);
    if (this.#options.jobs.isStopped) return;
    const wasDamaged = this.isDamaged();
    this.#copy.receive(entries.filter(isEntry), !incomplete);
    if (wasDamaged && !incomplete) this.#options.log.info(`restored the settings from ${host}`);
  }

  #listen(peer: SettingsPeer): void {
    peer.on('settings.digest', (from, digest) => {
      // After a failure, the next digest leads to another attempt.
      if (digest !== digestOf(this.#copy.entries)) this.#fetch(peer, from).catch(() => {});
    });
    peer.serve('settings.fetch', (checksums) => {
      const known = new Set(checksums);
      const entries = [...this.#copy.entries.values()].filter(
        (one) => !known.has(checksumOfEntry(one)),
      );
      return { entries, incomplete: this.isDamaged() };
    });
    peer.serve('settings.save', (entries) => {
      if (this.#options.jobs.isStopped)
        throw new HoldfastError('stopped', 'The daemon is stopping');
      this.#copy.receive(entries.filter(isEntry));
      return this.#copy.save().then(() => null);
    });
    peer.onSession((host, isUp) => {
      if (isUp) this.#compareWith(peer, [host]);
    });
  }

  #compareWith(peer: SettingsPeer, hosts: readonly HostId[]): void {
    if (this.#options.jobs.isStopped) return;
    const others = hosts.filter((host) => host !== peer.self);
    const { entries } = this.#copy;
    if (entries.size > 0) peer.sendAll(others, 'settings.digest', digestOf(entries));
    if (this.isDamaged()) for (const host of others) this.#fetch(peer, host).catch(() => {});
  }

  #changed(): void {
    this.#byKind.clear();
    if (this.#options.jobs.isStopped) return;
    // No timer runs, and nothing is sent, in a cluster that has never had a setting.
    this.#job.start();
    this.#gossip(0);
    for (const listener of [...this.#listeners])
      this.#options.clock.defer(() => this.#notify(listener));
  }

  #notify(listener: () => void): void {
    if (!this.#options.jobs.isStopped && this.#listeners.has(listener))
      this.#options.jobs.failures.contain('settings-listener', '', listener);
  }

  #gossip(round: number): void {
    const { log } = this.#options;
    this.#round = round;
    for (const peer of this.#peers) {
      this.#compareWith(peer, round === 0 ? peer.connected() : gossipTargets(peer, round));
    }
    this.#copy.save().then(
      () => {
        this.#saveError = null;
      },
      (error: unknown) => {
        const { message } = asHoldfastError(error);
        if (message !== this.#saveError) log.error(`cannot save the settings: ${message}`);
        this.#saveError = message;
      },
    );
  }
}
