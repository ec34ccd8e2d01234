// A VM whose disks are changed in every possible way, for the test of incremental backups. Each event says what it must do
// to the next backup.

import type { FullReadReason } from '../../../../src/model/capture/full-reads.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { CreatedBackupReply } from '../../../../src/schema/backup/create.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { blockBytes } from '../../../../src/simulator/world/guest/disk-truth.ts';
import { Cluster, type Machine, MiB } from '../../../support/cluster.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';

export const repositories = ['near', 'far'] as const;
export type Repository = (typeof repositories)[number];

/** What the next backup says of disk0. `kept`: it reads only the changes. `any`: that depends on a race. */
export type Effect = 'kept' | 'any' | FullReadReason;

export class ChangingWeb {
  readonly cluster: Cluster;
  readonly random: SeededRandom;
  #snapshots = 0;

  private constructor(seed: number, ceph: boolean) {
    this.cluster = new Cluster({ hosts: 3, seed, ceph, writeIntervalMs: 900 });
    this.cluster.workload.blocks = 8;
    this.random = new SeededRandom(seed);
  }

  /** With `storage`, the first disk is on Ceph. */
  static async running(seed: number, storage?: string): Promise<ChangingWeb> {
    const web = new ChangingWeb(seed, storage !== undefined);
    await web.cluster.start();
    if (storage !== undefined) await web.cluster.addCeph();
    const first = { sizeBytes: MiB, ...(storage && { storage }) };
    await web.cluster.runWeb({ disks: [first, { sizeBytes: MiB }] });
    return web;
  }

  /** The host of the guest; undefined while the VM is off. */
  get owner(): Machine | undefined {
    return this.cluster.machines.find((one) => one.isRunning('web'));
  }

  /** A host that does not have the guest. */
  get other(): Machine {
    return this.random.pick(this.cluster.machines.filter((one) => one.host && one !== this.owner));
  }

  get vm() {
    return this.other.manager.vm('web');
  }

  get truth() {
    return this.cluster.world.vm({ vm: this.vm.id, name: 'web', disks: [] }).truth;
  }

  get snapshots(): string[] {
    return (this.vm.spec.snapshots ?? []).map(({ name }) => name);
  }

  /** Waits for the task that `begin` starts on a random host. */
  async task(begin: (manager: Machine['manager']) => Promise<Task>, meanwhile?: Meanwhile) {
    const { cluster } = this;
    const { manager } = this.other;
    const { id } = await cluster.wait(begin(manager));
    await meanwhile?.(() => cluster.wait(manager.tasks.cancel(id)).catch(() => undefined));
    for (; ; await cluster.run(250)) {
      const task = await cluster.wait(manager.tasks.get(id));
      if (hasTaskEnded(task)) return task;
    }
  }

  async succeed(begin: Parameters<ChangingWeb['task']>[0]): Promise<Task> {
    const task = await this.task(begin);
    if (task.error !== null) throw new Error(`${task.title}: ${task.error.message}`);
    await this.cluster.run(300);
    return task;
  }

  /** The simulator compares it with the disks, and checks that it is of one instant. */
  beginBackup(repository: Repository): Parameters<ChangingWeb['task']>[0] {
    const { copies } = this.cluster.world;
    const path = copies.expectBackup(this.truth);
    copies.repositoryIds.set(path, repository);
    return (manager) => manager.createBackup('web', { repository: path }, null);
  }

  async backUp(repository: Repository): Promise<CreatedBackupReply> {
    return (await this.succeed(this.beginBackup(repository))).result as CreatedBackupReply;
  }

  async start(): Promise<void> {
    if (this.owner === undefined) await this.other.startVm('web');
    await this.writes();
  }

  async stop(force = false): Promise<void> {
    if (this.owner === undefined) return;
    await this.cluster.wait(this.other.manager.stopVm('web', { force }));
    await this.cluster.run(500);
  }

  /** Waits until a guest writes, and all hosts know of it. */
  async writes(): Promise<void> {
    const { cluster } = this;
    const before = cluster.writes('web');
    await cluster.until(() => this.owner !== undefined && cluster.writes('web') > before, 90_000);
    await cluster.run(600);
  }

  /** Waits until the VM is not busy and has all its replicas. */
  async settle(): Promise<void> {
    const { cluster } = this;
    const isSettled = () => {
      const { spec, objects } = this.vm;
      const disks = objects.flatMap(({ object }) => cluster.ledger.disk(object) ?? []);
      const isWhole = disks.every(({ inSync }) => inSync.length === 2);
      return isWhole && (spec.snapshots ?? []).every(({ state }) => state === 'ready');
    };
    await cluster.until(isSettled, 60_000, 500);
  }

  async migrate(meanwhile?: (from: Machine, to: Machine) => Promise<unknown>): Promise<void> {
    const [from, to] = [this.owner as Machine, this.other];
    const limit = meanwhile && { bandwidthBytesPerSecond: 40 * MiB };
    await this.cluster.wait(
      from.manager.migrations.start('web', { to: hostId(to.name), ...limit }),
    );
    await this.cluster.run(50);
    await meanwhile?.(from, to);
    const isMigrating = () =>
      this.cluster
        .wait(to.manager.migrations.list())
        .then((all) => all.some(({ endedAt }) => endedAt === null));
    while (await isMigrating()) await this.cluster.run(400);
    await this.writes();
  }

  async snapshot(): Promise<void> {
    const name = `s${++this.#snapshots}`;
    await this.succeed((manager) => manager.snapshots.create('web', { name }, null));
  }
}

type Meanwhile = (cancel: () => Promise<unknown>) => Promise<unknown>;

/** `power` is the state that the VM is put in first. */
export const events = {
  'guest writes': { power: 'on', effect: 'kept', run: (web) => web.writes() },
  migration: { power: 'on', effect: 'kept', run: (web) => web.migrate() },
  'slow migration': { power: 'on', effect: 'kept', run: (web) => web.migrate(async () => {}) },
  'cancelled migration': {
    power: 'on',
    effect: 'kept',
    run: (web) =>
      web.migrate(async (from) => {
        await web.cluster.run(web.random.below(2700));
        await web.cluster.wait(from.manager.migrations.cancel('web')).catch(() => undefined);
      }),
  },
  'death of a daemon in a migration': {
    power: 'on',
    effect: 'any',
    run: (web) =>
      web.migrate(async (...hosts) => {
        await web.cluster.run(2000 + web.random.below(900));
        const victim = web.random.pick(hosts);
        victim.killDaemon();
        await victim.boot();
        await web.cluster.run(4000);
      }),
  },
  snapshot: { effect: 'kept', run: (web) => web.snapshot() },
  'snapshot removal': {
    effect: 'kept',
    async run(web) {
      if (web.snapshots.length === 0) await web.snapshot();
      if (web.owner !== undefined) await web.writes();
      const name = web.random.pick(web.snapshots);
      await web.succeed((manager) => manager.snapshots.remove('web', name, null, true));
    },
  },
  'restart of the daemon': {
    power: 'on',
    effect: 'kept',
    async run(web) {
      const owner = web.owner as Machine;
      owner.killDaemon();
      await owner.boot();
      await web.writes();
    },
  },
  stop: { power: 'on', effect: 'kept', run: (web) => web.stop() },
  start: { power: 'off', effect: 'kept', run: (web) => web.start() },
  reboot: {
    power: 'on',
    effect: 'kept',
    async run(web) {
      await web.cluster.wait(web.other.manager.rebootVm('web'));
      await web.writes();
    },
  },
  "guest's own power-off": {
    power: 'on',
    effect: 'kept',
    async run(web) {
      web.owner?.guest('web').powerDown();
      await web.cluster.run(2500);
    },
  },
  'power-off without a daemon': {
    power: 'on',
    effect: 'kept',
    async run(web) {
      const owner = web.owner as Machine;
      owner.guest('web').powerDown();
      await web.cluster.run(280 + web.random.below(60));
      owner.killDaemon();
      await owner.boot();
      await web.cluster.run(5000);
    },
  },
  suspend: {
    power: 'on',
    effect: 'kept',
    async run(web) {
      await web.succeed((manager) => manager.suspendVm('web', null));
      await web.cluster.run(500);
      await web.start();
    },
  },
  'read-only disk serve': {
    power: 'off',
    effect: 'kept',
    async run({ cluster, other }) {
      const request = { disk: 'disk0', socket: 'for users/reader', readOnly: true, onEnded() {} };
      await cluster.wait((await cluster.wait(other.manager.serveDisk('web', request))).close());
    },
  },
  'repair while it is off': {
    power: 'on',
    effect: 'kept',
    async run(web) {
      const { other } = web;
      other.crash();
      await web.cluster.run(6000);
      await web.stop();
      await other.boot();
      await web.cluster.run(3000);
    },
  },
  'cancelled backup': {
    effect: 'kept',
    async run(web) {
      await web.task(web.beginBackup(web.random.pick(repositories)), async (cancel) => {
        await web.cluster.run(web.random.below(100));
        await cancel();
      });
    },
  },
  'backup that fails': {
    power: 'on',
    effect: 'kept',
    async run(web) {
      const owner = web.owner as Machine;
      await web.cluster.wait(web.beginBackup(web.random.pick(repositories))(owner.manager));
      await web.cluster.run(web.random.below(100));
      owner.killDaemon();
      await owner.boot();
      await web.writes();
    },
  },
  'forced stop': { power: 'on', effect: 'untracked', run: (web) => web.stop(true) },
  'crash of the guest': {
    power: 'on',
    effect: 'untracked',
    async run(web) {
      web.owner?.guest('web').exit(false, 'it was killed');
      await web.writes();
    },
  },
  failover: {
    power: 'on',
    effect: 'untracked',
    async run(web) {
      const owner = web.owner as Machine;
      owner.crash();
      await web.writes();
      await owner.boot();
      await web.cluster.run(2000);
    },
  },
  'disk serve': {
    power: 'off',
    effect: 'other-writer',
    async run({ cluster, other }) {
      await cluster.wait(other.virtual.useDisk('web', 'disk0', 1600));
      await cluster.run(2500);
    },
  },
  'revert while it is off': { power: 'off', effect: 'other-writer', run: (web) => revert(web) },
  'revert while it runs': {
    power: 'on',
    effect: 'untracked',
    run: (web) => revert(web).then(() => web.writes()),
  },
  resize: {
    power: 'on',
    effect: 'resized',
    run: (web) =>
      web.succeed((manager) => manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null)),
  },
  'restore in place': { power: 'off', effect: 'other-writer', run: (web) => restoreInPlace(web) },
  'disk accept': { power: 'off', effect: 'accepted', run: (web) => acceptDamage(web) },
  'damaged file of changes': {
    power: 'on',
    effect: 'unavailable',
    async run(web) {
      await web.stop();
      for (const { files } of web.cluster.machines.map(({ virtual }) => virtual.changeFiles)) {
        for (const [name, text] of files)
          files.set(name, text.replace(/"runs":\["[^"]*/, '"runs":["1'));
      }
    },
  },
  'pruned backup': {
    effect: 'parent-gone',
    run: async (web) => web.cluster.world.copies.parents.clear(),
  },
} satisfies Record<string, WebEvent>;

export interface WebEvent {
  readonly power?: 'on' | 'off';
  readonly effect: Effect;
  run(web: ChangingWeb): Promise<unknown>;
}

async function revert(web: ChangingWeb): Promise<void> {
  if (web.snapshots.length === 0) await web.snapshot();
  const name = web.random.pick(web.snapshots);
  await web.succeed((manager) => manager.snapshots.revert('web', name, true, null));
}

/** To a backup that is older than the guest's last writes. */
async function restoreInPlace(web: ChangingWeb): Promise<void> {
  const { kept } = web.cluster.world;
  kept.blockMs = 10;
  web.cluster.allowViolation('removed-by-user'); // the checker does not know that a restore replaces disks
  await web.succeed((manager) => manager.createBackup('web', { repository: kept.path }, null));
  await web.start();
  await web.stop();
  const backup = kept.newestOf('web');
  const request = { repository: kept.path, backup, removeSnapshots: true };
  await web.succeed((manager) => manager.restores.inPlace('web', request, () => null, null));
  const blocks = [...(kept.backups.get(backup)?.blocks ?? [])].flatMap(([name, ofDisk]) =>
    [...ofDisk].map(([block, bytes]) => ({ disk: Number(name.slice(4)), block, bytes })),
  );
  web.truth.restoredFrom(web.truth, blocks);
}

/** Damages the first block on all replicas, and takes it as one of them has it. */
async function acceptDamage(web: ChangingWeb): Promise<void> {
  const { cluster } = web;
  for (const name of web.snapshots) {
    await web.succeed((manager) => manager.snapshots.remove('web', name, null, true));
  }
  await web.settle();
  // The block is lost on purpose. The backups are still compared with the disk.
  cluster.allowViolation('no-lost-write', 'copy-is-one-instant', 'flushed-is-durable');
  cluster.allowViolation('marks-cover-differences', 'last-copy-kept');
  const { components } = web.vm.objects.find(({ name }) => name === 'disk0') ?? { components: [] };
  for (const { host, component } of components) {
    cluster.machine(host).disk.damage(`components/${component}.data`, blockBytes - 1);
  }
  await web.task((manager) => manager.createBackup('web', { repository: '/finds-it' }, null));
  await cluster.run(1000);
  if (web.vm.unreadable === undefined) throw new Unreached();
  const { host } = web.random.pick(components);
  await cluster.wait(web.other.manager.acceptBlocks('web', 'disk0', hostId(host), null));
  await cluster.until(() => web.vm.unreadable === undefined, 60_000, 500);
  await cluster.run(1000);
}

/** The event has found nothing to act on, and has changed nothing. */
export class Unreached extends Error {}
