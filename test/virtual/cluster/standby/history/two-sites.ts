// Two simulated clusters with the same name, their repositories, and an operator's commands for their one VM. The VM's
// description stands for its data: it travels through backups, recovery points and restores like the disks.

import { expect } from 'vitest';
import { createHa } from '../../../../../src/ha/ha.ts';
import type { Backup } from '../../../../../src/model/backup/backup.ts';
import { scheduleService } from '../../../../../src/model/backup/schedule.ts';
import { asHoldfastError } from '../../../../../src/model/errors.ts';
import type { JsonValue } from '../../../../../src/model/json.ts';
import type { RestoreAllRequestBody } from '../../../../../src/schema/backup/restore.ts';
import type { Outcomes } from '../../../../../src/schema/standby/promotion.ts';
import type { Task } from '../../../../../src/schema/tasks.ts';
import type { Storage } from '../../../../../src/storage/api/storage.ts';
import { Cluster, type ClusterOptions } from '../../../../support/cluster.ts';
import { MemoryRepository, memoryPort } from './memory-repositories.ts';

export const tag = 'prod';
export const names = ['db', 'web', 'mail'];
export const rpoMs = 120_000;
const checks = { vmProblem: () => null, isSchedule: () => true };
const tickMs = 250;

/** `said` has the error with its hint, or else the notes. */
export interface Reply {
  readonly isOk: boolean;
  readonly said: string;
  readonly backup?: string | null;
}

export class Site extends Cluster {
  readonly label: string;
  readonly #sites: TwoSites;
  readonly #storages: Map<string, Storage>;
  /** From all repositories. */
  isCutOff = false;
  isOn = false;
  /** The one that its operator uses. */
  repository = 'r1';
  /** The id of the VM that was active here when it was removed, or lost power. */
  lastActive: string | undefined;
  #clockErrorMs = 0;
  readonly #bornAtMs: number;

  constructor(sites: TwoSites, label: string, seed: number, hosts: number) {
    const storages = new Map<string, Storage>();
    const parts: ClusterOptions['parts'] = ({ name }) => ({
      createHa: (context) => {
        storages.set(name, context.storage as Storage);
        return createHa(context);
      },
    });
    super({ hosts, seed, parts, writeIntervalMs: 5000 });
    this.#storages = storages;
    this.label = label;
    this.#sites = sites;
    this.#bornAtMs = sites.nowMs;
    this.clockErrorMs = 0;
    // The disks of a backup are not kept, and the checkers know only the removals of scenarios.
    this.allowViolation('removed-by-user');
    for (const name of names) this.world.addVm(name, [2 ** 20]);
    for (const { virtual } of this.machines)
      virtual.repositories = memoryPort(sites.repositories, this);
  }

  get clockErrorMs(): number {
    return this.#clockErrorMs;
  }

  set clockErrorMs(ms: number) {
    this.#clockErrorMs = ms;
    for (const { virtual } of this.machines) virtual.wallClock.aheadMs = this.#bornAtMs + ms;
  }

  onBackup(backup: Backup): void {
    this.#sites.onBackup(backup);
  }

  get manager() {
    return this.machines.find(({ host }) => host !== null)!.manager;
  }

  get vm() {
    const [found] = this.isOn ? this.manager.vms() : [];
    return found?.spec.standby && !this.standby ? undefined : found;
  }

  get standby() {
    return this.isOn ? this.manager.standbys.list()[0] : undefined;
  }

  /** Its copy of the VM, unless that is a standby. */
  get active() {
    return this.vm?.spec.standby === undefined ? this.vm : undefined;
  }

  get isRunning(): boolean {
    const guests = this.machines.flatMap(({ virtual }) => [...virtual.guests.values()]);
    return guests.some(({ state }) => state === 'running');
  }

  get data(): string | undefined {
    return this.vm?.spec.description;
  }

  /** The ownership in the VM's record, on the first host. */
  get metadata() {
    const [storage, key] = [this.#storages.get('host-1')!, [scheduleService, 'ownership'] as const];
    return {
      get: () => storage.getMetadata(...key).values[0]!.value,
      set: (value: object) => storage.setMetadata(this.vm!.id, ...key, value as JsonValue),
    };
  }

  warning(...codes: string[]) {
    return this.manager.status().warnings.find(({ code }) => codes.includes(code));
  }

  async #command(work: () => Promise<Partial<Reply> | undefined>): Promise<Reply> {
    try {
      return { isOk: true, said: '', ...(await this.#sites.wait(work())) };
    } catch (cause) {
      if ((cause as Error).name === 'AssertionError') throw cause;
      const { code, message, hint } = asHoldfastError(cause);
      expect({ code, message }).not.toMatchObject({ code: 'internal' });
      return { isOk: false, said: `${message}. ${hint}` };
    }
  }

  #plain(work: () => Promise<unknown>): Promise<Reply> {
    return this.#command(() => work().then(() => undefined));
  }

  async #result<Result>(begun: Promise<Task<Result>>): Promise<Result> {
    return (await this.manager.tasks.resultOf(await begun)) as Result;
  }

  async #outcome(begun: Promise<Task<Outcomes>>): Promise<Reply> {
    const { error, notes, backup } = (await this.#result(begun)).vms[0]!;
    const said = error ? `${error.message}. ${error.todo}` : notes.join('. ');
    return { isOk: error === null, said, backup };
  }

  create(more = {}) {
    const disks = [{ sizeBytes: 2 ** 20, ...(this.machines.length < 3 && { policy: 'single' }) }];
    const request = {
      name: 'db',
      memoryBytes: 96 * 2 ** 20,
      disks,
      tags: [tag],
      description: 'v0',
    };
    return this.#plain(() => this.manager.createVm({ ...request, boot: 'counter', ...more }));
  }

  startVm = () => this.#plain(() => this.manager.startVm(this.vm!.id, {}));
  change = (change: { description?: string; name?: string }) =>
    this.#plain(() => this.manager.changeVm(this.vm!.id, change));

  removeVm = () =>
    this.#plain(async () => {
      const { id } = this.vm!;
      this.lastActive = id;
      await this.manager.stopVm(id, false).catch(() => undefined);
      await this.manager.removeVm(id);
    });

  backUp = (repository = this.repository) =>
    this.#command(async () => {
      const made = await this.#result(this.manager.createBackup(this.vm!.id, { repository }, null));
      return { backup: made.id };
    });

  prune = (keep: { last?: number; daily?: number }) =>
    this.#plain(() =>
      this.#result(this.manager.repository.prune({ repository: this.repository, keep }, null)),
    );

  copy = (to: string) =>
    this.#plain(() =>
      this.#result(this.manager.backupCopies.copy({ repository: this.repository, to }, null)),
    );

  restore = (backup: string, more = {}) =>
    this.#command(async () => {
      const request = { repository: this.repository, identity: 'keep' as const, ...more };
      const begun = this.manager.restores.asNewVm(backup, request, checks, null);
      return { backup, said: (await this.#result(begun)).notes.join('. ') };
    });

  restoreAll = (more: Partial<RestoreAllRequestBody> = {}) =>
    this.#command(async () => {
      const request = { repository: this.repository, identity: 'keep' as const, ...more };
      const { vms } = await this.#result(this.manager.restores.all(request, checks, null));
      const { outcome, error, notes, backup } = vms[0]!;
      return { isOk: outcome === 'restored', said: error ?? notes.join('. '), backup };
    });

  demote = (more = {}) =>
    this.#command(() => {
      const request = { vms: [this.vm!.id], repository: this.repository, rpoMs, ...more };
      return this.#outcome(this.manager.demotions.start(request, null));
    });

  /** Like the command, it forces only what the plan calls forced. */
  promote = ({ force = false, backup = undefined as string | undefined } = {}) =>
    this.#command(async () => {
      const { promotions } = this.manager;
      const chosen = backup === undefined ? {} : { backup };
      const plan = (await promotions.plan({ vms: [this.vm!.id], ...chosen })).vms[0]!;
      const vms = [{ vm: plan.vm, force: force && plan.mode === 'forced', ...chosen }];
      if (vms[0]!.force) this.#sites.onForce();
      const reply = await this.#outcome(promotions.start({ vms }, () => true, null));
      return { ...reply, said: [...(reply.isOk ? plan.notes : []), reply.said].join('. ') };
    });

  follow = (what: { tag: string } | { vm: string; name?: string } = { tag }) =>
    this.#plain(() =>
      this.#result(
        this.manager.standbys.add({ ...what, repository: this.repository, rpoMs }, null),
      ),
    );

  removeStandby = () => this.#plain(() => this.manager.standbys.remove(this.vm!.id));

  /** Names the repository, and uses it from now on. */
  use = (repository: string) =>
    this.#plain(async () => {
      const { namedRepositories, standbys } = this.manager;
      if (!namedRepositories.list().some(({ name }) => name === repository))
        await namedRepositories.add({ name: repository, location: `/${repository}` });
      if (standbys.tags().length > 0) await standbys.setTag(tag, { repository });
      if (this.standby) await standbys.set(this.vm!.id, { repository });
      this.repository = repository;
    });

  name = (repository: string) =>
    this.#plain(() =>
      this.manager.namedRepositories.add({ name: repository, location: `/${repository}` }),
    );

  cutPower(): void {
    if (this.isOn) this.lastActive = this.active?.id;
    for (const machine of this.machines) machine.crash();
    this.isOn = false;
  }

  async powerOn(): Promise<void> {
    for (const { virtual } of this.machines) virtual.powerOn();
    const isUp = () => this.machines.every(({ host }) => host?.manager.status().master != null);
    await this.#sites.run(30_000, isUp);
    await this.#sites.run(1000);
    this.isOn = true;
  }
}

export class TwoSites {
  /** By path. */
  readonly repositories = new Map<string, MemoryRepository>();
  readonly both: Site[] = [];
  nowMs = 0;
  onTick = (): void => {};
  onForce = (): void => {};
  onBackup = (_backup: Backup): void => {};
  readonly #hosts: number;
  #seed: number;

  constructor(seed = 1, hosts = 1) {
    this.#seed = seed * 1000;
    this.#hosts = hosts;
  }

  /** The VM runs at the first site and has a backup, and the second follows its tag. */
  async start(): Promise<[Site, Site]> {
    this.addRepository();
    const [first, second] = [await this.build(0, 'r1'), await this.build(1, 'r1')];
    for (const step of [() => first.create(), first.startVm, first.backUp, second.follow])
      expect(await step()).toMatchObject({ isOk: true });
    return [first, second];
  }

  repository(name: string): MemoryRepository {
    return this.repositories.get(`/${name}`)!;
  }

  addRepository(): string {
    const name = `r${this.repositories.size + 1}`;
    this.repositories.set(`/${name}`, new MemoryRepository(`id-${name}`));
    return name;
  }

  /** Replaces a site with a new, empty cluster. */
  async build(index: number, repository: string): Promise<Site> {
    this.both[index]?.cutPower();
    const site = new Site(this, 'ABC'[index]!, ++this.#seed, this.#hosts);
    this.both[index] = site;
    await site.powerOn();
    site.repository = repository;
    await site.use(repository);
    return site;
  }

  async run(ms: number, isDone = () => false): Promise<void> {
    for (let leftMs = ms; leftMs > 0 && !isDone(); leftMs -= tickMs) {
      for (const site of this.both) await site.run(tickMs);
      this.nowMs += tickMs;
      this.onTick();
    }
  }

  async wait<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false;
    void Promise.allSettled([work]).then(() => (isDone = true));
    await this.run(180_000, () => isDone);
    expect(isDone, 'the command ends').toBe(true);
    return work;
  }
}
