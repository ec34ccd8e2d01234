// The cluster's feature level, and the rolling upgrade that raises it. `finish` raises the floor on one host. The floor
// spreads to the others, each locks older builds out, and any host that sees that all have done so raises the level.
// There is no coordinator whose failure could leave the upgrade half done. See docs/internals/protocols/feature-levels.md.

import { HoldfastError } from '../../../model/errors.ts';
import type { Build, Levels } from '../../../model/feature-level.ts';
import { type Feature, features } from '../../../model/features.ts';
import type { HostId } from '../../../model/ids.ts';
import type { JsonValue } from '../../../model/json.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { Peer } from '../../../peer/peer.ts';
import { pause } from '../../../ports/clock.ts';
import type { UpgradeReply } from '../../../schema/cluster/upgrade.ts';
import { type LevelReport, readReport } from './level-report.ts';
import { LevelSetting, type LevelSettingOptions } from './level-setting.ts';
import type { UpgradeMessages } from './messages.ts';
import { type MemberView, notFinished, upgradeRequired, upgradeStatus } from './upgrade-status.ts';

const probeTimeoutMs = 2000;
/** How long `finish` waits for the hosts to save the new level. The upgrade continues after that. */
const finishTimeoutMs = 15_000;
const pollMs = 20;

export interface UpgradeOptions
  extends Omit<LevelSettingOptions, 'onSaved'>,
    Pick<Environment, 'self' | 'clock' | 'members' | 'emit'> {
  readonly build: Build;
  /** This host's peers, one for each of its networks. */
  readonly peers: readonly Peer[];
  /** Called when `report` has changed: the floor must be enforced, and the report sent to the other hosts. */
  readonly onChange: () => void;
}

export class Upgrade {
  readonly #options: UpgradeOptions;
  readonly #network: AnyNetwork<UpgradeMessages>;
  readonly #setting: LevelSetting;
  /** The last report that came with each host's member list. */
  readonly #reports = new Map<HostId, LevelReport>();

  constructor(options: UpgradeOptions) {
    this.#options = options;
    this.#network = new AnyNetwork(options.peers);
    this.#setting = new LevelSetting({
      ...options,
      onSaved: () => {
        options.onChange();
        this.checkUnanimity();
      },
    });
    this.#network.serve('cluster.level', () => this.report());
  }

  /** The cluster's feature level, as far as this host knows. It never falls. */
  get level(): number {
    return this.#setting.current.level;
  }

  get levels(): Levels {
    return this.#setting.current;
  }

  /** Continues an upgrade that a restart interrupted. */
  start(): void {
    this.#setting.save();
    this.checkUnanimity();
  }

  report(): LevelReport {
    const { current, saved, problem } = this.#setting;
    return { ...this.#options.build, current, saved, problem };
  }

  /** Takes the report that came with a host's member list. The list must have been
   * merged before: it may name a new member, which must agree too. */
  receive(from: HostId, body: JsonValue): void {
    const report = readReport(body);
    if (report === null) throw new HoldfastError('bad-request', 'The level report is malformed');
    this.#reports.set(from, report);
    if (report.current.floor <= this.#options.build.supportedLevel) this.#merge(report.current);
    this.checkUnanimity();
  }

  /** Raises the level to the floor if every member has saved that floor. To be called when the members change. */
  checkUnanimity(): void {
    const { floor, level } = this.#setting.current;
    if (level >= floor || !this.#isMember()) return;
    const hasSaved = (host: HostId) => (this.#reportOf(host)?.saved.floor ?? 0) >= floor;
    if (this.#options.members().every(hasSaved)) this.#merge({ floor, level: floor });
  }

  has(feature: Feature): boolean {
    return this.level >= features[feature].level;
  }

  /** Throws `upgrade-required` if the cluster's level is too low. */
  require(feature: Feature): void {
    const { level, subject } = features[feature];
    if (this.level >= level) return;
    const members = this.#options.members().map((name) => this.#lastKnown(name));
    throw upgradeRequired({ level, feature: subject }, this.levels, this.#options.build, members);
  }

  /** The version of a host's build; null if the host has not reported. */
  versionOf(host: HostId): string | null {
    return this.#reportOf(host)?.version ?? null;
  }

  /** Asks every member for its build and level. */
  async status(): Promise<UpgradeReply> {
    const members = await Promise.all(this.#options.members().map((name) => this.#probe(name)));
    return upgradeStatus(this.levels, this.#options.build, members);
  }

  /** Raises the cluster to the level that this build supports. Rejects with `conflict`, naming the hosts that hold it
   * up. If they do so from the start, nothing is changed. */
  async finish(): Promise<UpgradeReply> {
    const { self, build } = this.#options;
    if (!this.#isMember()) {
      const hint = 'Run the command on a member of the cluster.';
      throw new HoldfastError('conflict', `${self} was removed from the cluster`, { hint });
    }
    const before = await this.status();
    if (before.state === 'complete') return before;
    if (before.hosts.some(({ blocker }) => blocker !== null)) throw notFinished(before);
    this.#merge({ floor: build.supportedLevel, level: this.level });
    await this.#untilSaved(build.supportedLevel);
    const after = await this.status();
    if (after.state !== 'complete') throw notFinished(after);
    return after;
  }

  /** Waits until every member has saved the level, so that the operator's next command works on any host. */
  async #untilSaved(level: number): Promise<void> {
    const { clock, members } = this.#options;
    const deadlineMs = clock.now() + finishTimeoutMs;
    const hasSaved = (host: HostId) => (this.#reportOf(host)?.saved.level ?? 0) >= level;
    while (!members().every(hasSaved) && clock.now() < deadlineMs) {
      if (this.#options.jobs.isStopped)
        throw new HoldfastError('stopped', 'The daemon is stopping');
      await pause(clock, pollMs);
    }
  }

  #merge(levels: Levels): void {
    const before = this.level;
    if (this.#options.jobs.isStopped || !this.#setting.merge(levels)) return;
    this.#options.onChange();
    if (this.level > before) {
      this.#options.emit('cluster.upgraded', `The cluster is at feature level ${this.level}`);
    }
  }

  #isMember(): boolean {
    return this.#options.members().includes(this.#options.self);
  }

  #reportOf(host: HostId): LevelReport | null {
    return host === this.#options.self ? this.report() : (this.#reports.get(host) ?? null);
  }

  #lastKnown(name: HostId): MemberView {
    return { name, reachable: this.#network.reaches(name), report: this.#reportOf(name) };
  }

  /** Asks a host now, because its last report may be from before a crash or a rollback. */
  async #probe(name: HostId): Promise<MemberView> {
    const answers = await Promise.all(
      this.#network.peers.map((peer) =>
        peer.ask(name, 'cluster.level', null, probeTimeoutMs).then(readReport, () => null),
      ),
    );
    const report = answers.find((answer) => answer !== null) ?? null;
    return { name, reachable: report !== null, report: report ?? this.#reportOf(name) };
  }
}
