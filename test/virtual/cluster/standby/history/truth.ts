// What has really happened to the VM, by the model's own counters, and the checks of Holdfast's answers against it. An era
// is the time for which one copy is in charge: it begins with a promotion or a restore.

import { expect } from 'vitest';
import type { Backup } from '../../../../../src/model/backup/backup.ts';
import type { MemoryRepository, Saved } from './memory-repositories.ts';
import { type Reply, rpoMs, type Site, type TwoSites } from './two-sites.ts';

interface Era {
  /** The earlier eras of which it could see a backup when it began. */
  readonly saw: ReadonlySet<Era>;
  /** The serial number of the backup from which a later era went on. Those after it are abandoned. */
  leftAt?: number;
}

interface Fact {
  readonly era: Era;
  readonly serial: number;
  readonly madeAtMs: number;
}

const keyOf = ({ vm, createdAt }: Pick<Backup, 'vm' | 'createdAt'>) => `${vm}@${createdAt}`;
const leavesOut = /newer|abandoned|damaged|cannot be read|lacks/;

export class Truth {
  readonly #sites: TwoSites;
  /** By VM. One that was restored and never allowed to run has none. */
  readonly #eras = new Map<string, Era>();
  readonly #facts = new Map<string, Fact>();
  /** The last data of the copy in charge. */
  data = 'v0';
  /** A promotion was forced, or all evidence of one was lost, and the sites have not been brought in step since. */
  isDisputed = false;

  constructor(sites: TwoSites) {
    this.#sites = sites;
    sites.onForce = () => (this.isDisputed = true);
    sites.onTick = () => {
      const isTwice = sites.both.length === 2 && sites.both.every((site) => site.isRunning);
      expect(isTwice && !this.isDisputed, 'the VM runs at both sites').toBe(false);
    };
    sites.onBackup = (backup) => {
      if (this.#eras.size === 0) this.#eras.set(backup.vm, { saw: new Set() });
      const era = this.#eras.get(backup.vm) ?? { saw: new Set<Era>() };
      this.#facts.set(keyOf(backup), { era, serial: this.#facts.size, madeAtMs: sites.nowMs });
    };
  }

  #intactIn(site: Site, repository: MemoryRepository): Saved[] {
    if (site.isCutOff || repository.isLost) return [];
    return [...repository.backups.values()].filter(({ backup }) => !backup.damaged);
  }

  #newerThan(chosen: Pick<Backup, 'vm' | 'createdAt'>, all: readonly Saved[]): string[] {
    const own = this.#facts.get(keyOf(chosen))!;
    return all.flatMap(({ backup }) => {
      const { era, serial } = this.#facts.get(keyOf(backup))!;
      const isNewer = era === own.era ? serial > own.serial : era.saw.has(own.era);
      return isNewer && serial <= (era.leftAt ?? serial) ? backup.id : [];
    });
  }

  /** Whether the backup is of the era that its copy is in. */
  isCurrent(backup: Pick<Backup, 'vm' | 'createdAt'>): boolean {
    return this.#facts.get(keyOf(backup))?.era === this.#eras.get(backup.vm);
  }

  /** Runs a restore or a promotion, and checks the data that it gives. */
  async takeOver(site: Site, command: () => Promise<Reply>): Promise<Reply> {
    const repository = this.#sites.repository(site.standby?.repository ?? site.repository);
    const reachable = this.#intactIn(site, repository);
    const points = site.standby?.points ?? [];
    const [wasBarred, wasActive] = [site.warning('vm-superseded', 'vm-runs-twice'), site.active];
    const wasStandby = site.standby !== undefined;
    const reply = await command();
    if (!reply.isOk || (wasActive && !wasBarred)) return reply;
    const saved = reachable.find(({ backup }) => backup.id === reply.backup);
    const chosen = saved?.backup ?? points.find(({ backup }) => backup === reply.backup);
    // The revert to an earlier point leaves the description as it is.
    const isReverted = points.slice(0, -1).some(({ backup }) => backup === reply.backup);
    if (saved !== undefined && !isReverted) expect(site.data).toBe(saved.definition.description);
    if (chosen !== undefined && !leavesOut.test(reply.said))
      expect(this.#newerThan(chosen, reachable), `backups newer than ${reply.backup}`).toEqual([]);
    if (wasStandby && !isReverted && !this.isDisputed)
      expect(site.data, 'a planned promotion').toBe(this.data);
    if (reply.said.includes('It does not start')) return reply;
    const seen = [...reachable.map(({ backup }) => backup), ...points].map(
      (one) => this.#facts.get(keyOf(one))!.era,
    );
    const before = [...seen, ...[this.#eras.get(site.vm!.id) ?? []].flat()];
    const saw = new Set(before.flatMap((era) => [era, ...era.saw]));
    const own = this.#eras.get(site.vm!.id);
    const base = chosen ? this.#facts.get(keyOf(chosen))! : { era: own, serial: Infinity };
    for (const era of [...this.#eras.values(), ...[...this.#facts.values()].map((it) => it.era)]) {
      if (!base.era?.saw.has(era)) era.leftAt = era === base.era ? base.serial : -1;
    }
    this.#eras.set(site.vm!.id, { saw });
    this.data = site.data!;
    return reply;
  }

  /** The site has had the time for a poll. */
  checkList(site: Site): void {
    if (!site.isOn) return;
    const { standby } = site;
    const [followed] = site.manager.standbys.tags();
    if (standby === undefined) {
      if (followed === undefined || site.vm !== undefined || followed.except.length > 0) return;
      const others = this.#intactIn(site, this.#sites.repository(followed.repository));
      const running = this.#sites.both.find((one) => one.active)?.active?.id;
      const newest = others.at(-1)?.backup;
      if (newest !== undefined && newest.vm === running && !this.isDisputed)
        expect(site.warning('standby-missing'), 'a tagged VM without a standby').toBeDefined();
      return;
    }
    if (standby.isLate || standby.problem !== null) return;
    const repository = this.#sites.repository(standby.repository);
    const point = standby.points.at(-1)!;
    const ageMs = this.#sites.nowMs - this.#facts.get(keyOf(point))!.madeAtMs;
    expect(site.isCutOff || repository.isLost, 'ok without its repository').toBe(false);
    expect(ageMs, 'the true age of a standby that is ok').toBeLessThan(rpoMs + 2000);
    expect(this.#newerThan(point, this.#intactIn(site, repository)), 'ok but behind').toEqual([]);
  }
}
