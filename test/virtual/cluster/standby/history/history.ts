// One random history of two sites, and the way back from its end by the commands that Holdfast suggests.

import { expect } from 'vitest';
import { SeededRandom } from '../../../../../src/simulator/world/random.ts';
import { Truth } from './truth.ts';
import { names, type Reply, type Site, TwoSites } from './two-sites.ts';

const dayMs = 86_400_000;
/** A host that has just started waits 10 s, and then polls every 4 s. */
const settleMs = 16_000;

type Step = (site: Site) => unknown;

export class History {
  readonly log: string[] = [];
  readonly #random: SeededRandom;
  readonly #sites: TwoSites;
  readonly #truth: Truth;
  #writes = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#sites = new TwoSites(seed, seed % 10 === 0 ? 3 : 1);
    this.#truth = new Truth(this.#sites);
  }

  async run(): Promise<void> {
    const [random, sites] = [this.#random, this.#sites];
    await sites.start();
    const steps = Object.entries(this.#steps()).flatMap(([name, [weight, step]]) =>
      Array.from({ length: weight }, () => [name, step] as const),
    );
    for (let left = 8 + random.below(24); left > 0;) {
      const [site, [name, step]] = [random.pick(sites.both), random.pick(steps)];
      if (!site.isOn) await this.#note(site, 'power on', () => site.powerOn());
      else if ((await this.#note(site, name, () => step(site))) === undefined) continue;
      left -= 1;
      // Half of the steps follow each other before anything has been noticed.
      if (random.chance(0.5)) continue;
      await sites.run(settleMs);
      for (const one of sites.both) this.#truth.checkList(one);
      await this.#checkWarned();
      await this.#endDispute();
    }
    await this.#recover();
  }

  async #note<Result>(site: Site, name: string, step: () => Result): Promise<Awaited<Result>> {
    const line = this.log.push(`${site.label}: ${name}`) - 1;
    const result = await step();
    if (result === undefined && name !== 'power on') this.log.splice(line, 1);
    else this.log[line] += ` -> ${JSON.stringify(result)} [${site.data}, ${site.repository}]`;
    return result;
  }

  #other(site: Site): Site {
    return this.#sites.both.find((one) => one !== site)!;
  }

  /** By name, with their weights. One that does not apply returns undefined. */
  #steps(): Record<string, [number, Step]> {
    const [random, sites, truth] = [this.#random, this.#sites, this.#truth];
    const promote = (site: Site, options = {}) =>
      site.vm && truth.takeOver(site, () => site.promote(options));
    return {
      write: [4, (site) => (site.isRunning ? this.#write(site) : undefined)],
      'write and back up': [
        6,
        async (site) => (site.isRunning ? (await this.#write(site)) && site.backUp() : undefined),
      ],
      'back up': [2, (site) => site.active && site.backUp()],
      prune: [2, (site) => site.prune(random.pick([{ last: 1 }, { last: 2 }, { daily: 1 }]))],
      rename: [1, (site) => site.active && site.change({ name: random.pick(names) })],
      start: [2, (site) => site.vm && site.startVm()],
      'remove and restore': [
        3,
        async (site) => site.active && (await site.removeVm()) && this.#restore(site),
      ],
      rebuild: [2, (site) => this.#rebuild(site)],
      demote: [3, (site) => site.vm && site.demote()],
      promote: [4, (site) => promote(site)],
      'switch over': [
        4,
        async (site) => {
          const other = this.#other(site);
          return site.active && other.standby && (await site.demote()) && promote(other);
        },
      ],
      'switch over unseen': [
        3,
        async (site) => {
          const other = this.#other(site);
          if (!site.active || !other.standby || !(await site.demote()).isOk) return undefined;
          site.cutPower();
          return (
            (await promote(other)) && other.active && (await this.#write(other)) && other.backUp()
          );
        },
      ],
      'lose files and promote': [
        4,
        async (site) => {
          if (!site.standby) return undefined;
          this.log.push(
            `${site.label}: lose ${JSON.stringify(this.#lose(site, () => this.#loseFiles(site)))}`,
          );
          return promote(site);
        },
      ],
      'back up with a wrong clock': [
        2,
        async (site) => {
          if (!site.isRunning) return undefined;
          for (const errorMs of [random.pick([400 * dayMs, 3_600_000]), 0]) {
            site.clockErrorMs = errorMs;
            await this.#write(site);
            await site.backUp();
          }
          return 'twice';
        },
      ],
      force: [3, (site) => promote(site, { force: true })],
      'force an earlier point': [
        1,
        (site) =>
          site.standby && promote(site, { force: true, backup: site.standby.points[0]?.backup }),
      ],
      'copy the repository': [1, (site) => this.#copy(site)],
      'move the repository': [2, async (site) => this.#useEverywhere(await this.#copy(site))],
      'use another repository': [
        2,
        (site) => site.use(`r${1 + random.below(sites.repositories.size)}`),
      ],
      'lose the repository': [
        1,
        (site) => {
          this.#lose(site, () => (sites.repository(site.repository).isLost = true));
          return this.#useEverywhere(sites.addRepository());
        },
      ],
      'lose files': [4, (site) => this.#lose(site, () => this.#loseFiles(site))],
      'jump the clock': [
        2,
        (site) => (site.clockErrorMs = random.pick([0, 400 * dayMs, -dayMs, 3_600_000])),
      ],
      'cut off or reconnect': [2, (site) => (site.isCutOff = !site.isCutOff)],
      'cut the power': [2, (site) => site.cutPower() ?? 'off'],
    };
  }

  async #write(site: Site): Promise<Reply> {
    const description = `v${++this.#writes}`;
    const reply = await site.change({ description });
    if (reply.isOk) this.#truth.data = description;
    return reply;
  }

  async #restore(site: Site): Promise<Reply> {
    const [random, truth] = [this.#random, this.#truth];
    this.#allowForLostEvidence(site);
    const ids = [...this.#sites.repository(site.repository).backups.keys()];
    const command =
      ids.length > 0 && random.chance(0.4)
        ? () => site.restore(random.pick(ids))
        : () => site.restoreAll();
    const reply = await truth.takeOver(site, command);
    if (site.active) await site.startVm();
    return reply;
  }

  async #rebuild(old: Site): Promise<unknown> {
    const hadIt =
      old.active !== undefined || old.standby?.points.some(({ vm }) => vm === old.vm?.id);
    const site = await this.#sites.build(this.#sites.both.indexOf(old), old.repository);
    return hadIt && this.#random.chance(0.7) ? this.#restore(site) : site.follow();
  }

  /** A restore cannot know of a copy of which its repository has no trace. */
  #allowForLostEvidence(site: Site): void {
    const other = this.#other(site);
    const repository = this.#sites.repository(site.repository);
    const id = other.isOn ? other.active?.id : other.lastActive;
    const traces = [
      ...repository.log.values(),
      ...[...repository.backups.values()].map(({ backup }) => backup.heldUnder),
    ];
    const last = traces
      .flatMap((one) => one ?? [])
      .sort((a, b) => a.number - b.number)
      .at(-1);
    if (id !== undefined && (last === undefined || last.isRestore || last.vm === site.lastActive))
      this.#truth.isDisputed = true;
  }

  async #copy(site: Site): Promise<string> {
    const to = this.#sites.addRepository();
    if ((await site.name(to)).isOk) await site.copy(to);
    return to;
  }

  async #useEverywhere(repository: string): Promise<string> {
    for (const site of this.#sites.both) if (site.isOn) await site.use(repository);
    return repository;
  }

  /** Nobody can notice a loss that takes every trace of the last promotion, and leaves the release before it. */
  #lose(site: Site, lose: () => unknown): unknown {
    const repository = this.#sites.repository(site.repository);
    const result = lose();
    const carried = [...repository.backups.values()].map(
      ({ backup }) => backup.heldUnder?.number ?? 0,
    );
    const [last] = repository.lastEntries();
    const isTakenUp = this.#sites.both.some((one) => (one.isOn ? one.active : one.lastActive));
    if (last?.kind === 'released' && isTakenUp && carried.every((number) => number < last.number))
      this.#truth.isDisputed = true;
    return result;
  }

  #loseFiles(site: Site): string | undefined {
    const random = this.#random;
    const { log, backups } = this.#sites.repository(site.repository);
    const kind = random.pick(['log', 'last entry', 'corrupt entry', 'backup', 'damaged backup']);
    const [entry, id] = [[...log.keys()].at(-1), [...backups.keys()].at(-1 - random.below(2))];
    if ((kind.includes('backup') ? id : entry) === undefined) return undefined;
    if (kind === 'log') log.clear();
    else if (kind === 'last entry') log.delete(entry!);
    else if (kind === 'corrupt entry') log.set(entry!, null);
    else if (kind === 'backup') backups.delete(id!);
    else backups.get(id!)!.backup = { ...backups.get(id!)!.backup, damaged: true };
    return kind;
  }

  /** An operator who is warned demotes that copy. Once one site follows the other, the VM must run once again. */
  async #endDispute(): Promise<void> {
    const [{ both }, truth] = [this.#sites, this.#truth];
    const warned = both.find((site) => site.isOn && site.warning('vm-runs-twice', 'vm-superseded'));
    if (warned && this.#other(warned).active && this.#random.chance(0.6))
      await this.#note(warned, 'demote when warned', warned.demote);
    for (const site of both) {
      const { standby } = this.#other(site);
      const isFollowed = standby?.problem === null && standby.points.at(-1)?.vm === site.active?.id;
      if (site.isRunning && isFollowed && truth.isCurrent(standby.points.at(-1)!))
        [truth.isDisputed, truth.data] = [false, site.data!];
    }
  }

  /** Two sites that run the VM and back it up to one repository know it. */
  async #checkWarned(): Promise<void> {
    const { both } = this.#sites;
    const [{ repository }] = both as [Site];
    if (!both.every((site) => site.isRunning && site.repository === repository)) return;
    for (const site of [...both, ...both]) {
      if (!(await site.backUp()).isOk) return;
      await this.#sites.run(1000);
    }
    expect(
      both.filter((site) => site.warning('vm-runs-twice')),
      'sites that warn',
    ).not.toEqual([]);
  }

  async #recover(): Promise<void> {
    const sites = this.#sites;
    this.log.push('recovery');
    for (const site of sites.both) {
      [site.isCutOff, site.clockErrorMs] = [false, 0];
      if (!site.isOn) await site.powerOn();
    }
    const hasBackups = (name: string) =>
      !sites.repository(name).isLost && sites.repository(name).backups.size > 0;
    const used = sites.both.map((site) => site.repository).find(hasBackups);
    await this.#useEverywhere(used ?? sites.addRepository());
    await sites.run(settleMs);
    const isWell = () =>
      sites.both.some((site) => {
        const { standby, data } = this.#other(site);
        const isOk = standby?.isLate === false && standby.problem === null;
        return site.isRunning && isOk && data === site.data && !site.warning('vm-runs-twice');
      });
    for (let round = 0; round < 8; round += 1) {
      for (const site of sites.both.filter((one) => one.active)) {
        if (site.isRunning) await this.#write(site);
        await this.#note(site, 'back up', site.backUp);
      }
      await sites.run(40_000, isWell);
      if (isWell() || (await this.#obey()) === 'lost') break;
    }
    if (sites.both.every((site) => site.vm === undefined)) return;
    expect(isWell(), 'one running VM with a current standby').toBe(true);
    const owner = sites.both.find((site) => site.isRunning)!;
    const other = this.#other(owner);
    [this.#truth.isDisputed, this.#truth.data] = [false, owner.data!];
    expect(await this.#note(owner, 'demote', owner.demote)).toMatchObject({ isOk: true });
    const promoted = await this.#note(other, 'promote', () =>
      this.#truth.takeOver(other, other.promote),
    );
    expect([promoted.isOk, other.isRunning]).toEqual([true, true]);
  }

  /** One step of an operator who reads the status and the errors. */
  async #obey(): Promise<unknown> {
    const { both } = this.#sites;
    const truth = this.#truth;
    const run = (site: Site, name: string, command: () => Promise<Reply>) =>
      this.#note(site, name, command);
    const force = (site: Site) =>
      run(site, 'force', () => truth.takeOver(site, () => site.promote({ force: true })));
    const barred = both.find((site) => site.warning('vm-runs-twice', 'vm-superseded'));
    if (barred !== undefined) {
      expect(barred.warning('vm-runs-twice', 'vm-superseded')!.fix).toMatch(
        /(?=.*standby demote).*standby promote.*--force/,
      );
      return this.#other(barred).vm ? run(barred, 'demote', barred.demote) : force(barred);
    }
    const active = both.find((site) => site.active);
    if (active !== undefined) {
      const other = this.#other(active);
      if (!active.isRunning) return run(active, 'start', active.startVm);
      if (other.standby?.problem?.includes('`holdfast standby remove'))
        await run(other, 'remove', other.removeStandby);
      return other.vm ?? run(other, 'add', () => other.follow({ vm: active.vm!.id }));
    }
    const standbys = both.filter((site) => site.standby);
    for (const site of standbys) {
      const { isOk, said } = await run(site, 'promote', () => truth.takeOver(site, site.promote));
      if (isOk) return;
      expect(said).toMatch(/--force|standby promote/);
    }
    if (standbys.length > 0) return force(standbys[0]!);
    const [site] = both as [Site];
    const { isOk, said } = await run(site, 'restore all', () =>
      truth.takeOver(site, site.restoreAll),
    );
    const [id] = /\d{8}-\d{6}-[0-9a-f]{8}/.exec(said) ?? [];
    if (isOk) return;
    return id === undefined ? 'lost' : run(site, 'restore', () => site.restore(id));
  }
}
