// The table of everything that recurs in a cluster's life. Each row does its work once, with new names where a user would take
// new ones, and leaves the cluster as it found it. Rows that share a site are played in turns.

import { expect, onTestFinished, vi } from 'vitest';
import { type Access, createAccess } from '../../../src/manager/access/access.ts';
import { hostId } from '../../../src/model/ids.ts';
import type { ClusterOperation } from '../../../src/model/operations/cluster-conflicts.ts';
import type { OperationKind } from '../../../src/model/operations/conflicts.ts';
import { stepNames, steps } from '../../../src/model/qualification/steps.ts';
import { accessLimits } from '../../../src/model/settings/access.ts';
import { scenarioCeph } from '../../../src/scenario/cluster.ts';
import { VirtualHostNetwork } from '../../../src/simulator/world/host-network.ts';
import { virtualSoftware } from '../../../src/simulator/world/software.ts';
import { MiB } from '../../support/cluster.ts';
import { isLongRun } from '../../support/effort.ts';
import { equipMachines } from '../../support/qualification.ts';
import { offlineSignIn } from '../../support/sso/offline.ts';
import { home, recordsOf, untilVoters, votersOf } from '../../virtual/cluster/retreat/support.ts';
import { FollowedCluster } from '../../virtual/cluster/standby/followed-cluster.ts';
import { AgingSite } from './aging-site.ts';

export interface Row {
  readonly name: string;
  /** The test fails unless the row performs these. */
  readonly operations?: readonly OperationKind[];
  readonly clusterOperations?: readonly ClusterOperation[];
  readonly play: (round: number) => Promise<unknown>;
}

export interface Site {
  readonly site: AgingSite;
  readonly start: () => Promise<unknown>;
  readonly rows: readonly Row[];
}

const small = { memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }], boot: 'counter' } as const;
const harmless = stepNames.filter((it) => steps[it].level === 'harmless' && it !== 'backup');
const password = 'a long password';
const webhook = { url: 'https://chat.invalid/', events: ['*'] };
const policy = { failuresToTolerate: 1, stripes: 1 };

/** `web` is killed, and HA restarts it. */
function drills(site: AgingSite): Row {
  return {
    name: 'drills',
    clusterOperations: ['drill'],
    async play() {
      const { guests } = await site.wait(site.manager.drills.plan({ kind: 'vm', name: 'web' }));
      const request = { kind: 'vm', name: 'web', guests: guests.map(({ vm }) => vm) } as const;
      await site.done(site.manager.drills.start(request, null));
      await site.until(() => site.cluster.running('web').length === 1);
    },
  };
}

function standbySite(): Site {
  let followed!: FollowedCluster;
  const site = new AgingSite({}, (options) => (followed = new FollowedCluster(options)).cluster);
  const backUp = (round: number) => {
    // The other site prunes.
    for (const id of [...followed.saved.keys()].slice(0, -3)) followed.saved.delete(id);
    return followed.backUp({ disk0: [round % 256, 1, 2] }, { mebibytes: 1 });
  };
  return {
    site,
    async start() {
      await site.cluster.start();
      await site.wait(followed.nameRepository());
      backUp(0);
      await followed.add({ vm: 'db', keep: 1 });
    },
    rows: [
      {
        name: 'standby updates',
        operations: ['standbyUpdate'],
        async play(round) {
          await site.cluster.run(2000); // ids of backups differ only by their second
          const id = backUp(round);
          await site.done(site.manager.standbys.update('db', null));
          expect(followed.db.points.at(-1)?.backup).toBe(id);
        },
      },
    ],
  };
}

/** `web` runs on host-1, and `cold` is off. */
function vmSite(): Site {
  const site = new AgingSite();
  const { cluster, repository } = site;
  const start = (vm: string) => cluster.machine('host-1').startVm(vm);
  const stop = (vm: string) => site.wait(site.manager.stopVm(vm, { force: true }));
  const backUp = (vm: string) => site.done(site.manager.createBackup(vm, { repository }, null));
  const prune = () =>
    site.done(site.manager.repository.prune({ repository, keep: { last: 1 } }, null));
  const snapshot = (vm: string, name: string, more = {}) =>
    site.done(site.manager.snapshots.create(vm, { name, ...more }, null));
  const removeSnapshot = (vm: string, name: string) =>
    site.done(site.manager.snapshots.remove(vm, name, null, true));
  const restore = (more: object) => {
    const backup = cluster.world.kept.newestOf('cold');
    return site.manager.restores.inPlace('cold', { repository, backup, ...more }, () => null, null);
  };
  return {
    site,
    async start() {
      await cluster.start();
      await cluster.runWeb(small);
      await cluster.makeWeb({ ...small, name: 'cold' });
      await start('cold');
      await cluster.run(6000);
      await stop('cold');
      await backUp('cold');
      const facts = { kind: 'iso', sizeBytes: MiB, source: 'tools.iso' } as const;
      const upload = await site.wait(site.manager.images.begin({ name: 'tools', ...facts }));
      upload.finish();
      await site.wait(upload.done);
      const nightly = { calendar: '*-07-01 00:00', repository, keep: { last: 1 } };
      await site.wait(site.manager.backupSchedules.set('web', 'own', nightly));
      await site.wait(site.manager.backupJobs.set('all', nightly));
    },
    rows: [
      {
        name: 'backups and prunes',
        operations: ['backup'],
        play: () => backUp('web').then(prune),
      },
      {
        name: 'backup schedules and jobs',
        operations: ['backup'],
        async play() {
          const { backups } = cluster.world.kept;
          const before = new Set(backups.keys());
          await site.wait(site.manager.backupSchedules.run('web', 'own'));
          await site.wait(site.manager.backupJobs.run('all'));
          await site.until(() => [...backups.keys()].filter((id) => !before.has(id)).length === 3);
        },
      },
      {
        name: 'snapshots',
        operations: ['snapshot', 'snapshotRemoval', 'merge', 'snapshotExport'],
        async play(round) {
          const name = `day-${round}`;
          await snapshot('web', name);
          const request = { disk: 'disk0', socket: name, snapshot: name, readOnly: true };
          const served = await site.wait(
            site.manager.serveDisk('web', { ...request, onEnded() {} }),
          );
          await site.wait(served.close());
          await removeSnapshot('web', name);
          await snapshot('web', `brief-${round}`, { expiresInMs: 1000 });
          await cluster.until(() => site.manager.vm('web').spec.snapshots === undefined, 60_000);
        },
      },
      {
        name: 'reverts',
        operations: ['memorySnapshot', 'revert'],
        async play(round) {
          const name = `try-${round}`;
          await snapshot('web', name, { memory: true });
          await site.done(site.manager.snapshots.revert('web', name, true, null));
          await removeSnapshot('web', name);
        },
      },
      {
        name: 'migrations',
        operations: ['migration'],
        async play() {
          for (const host of ['host-2', 'host-1']) {
            await site.wait(site.manager.migrations.start('web', { to: hostId(host) }));
            await site.until(() => cluster.running('web').join() === host);
            await cluster.run(1000);
          }
        },
      },
      {
        name: 'suspensions, stops and starts',
        operations: ['suspend', 'memoryDiscard'],
        async play() {
          await site.done(site.manager.suspendVm('web', null));
          await stop('web');
          await start('web');
        },
      },
      {
        name: 'changes of disks',
        operations: ['diskAdd', 'diskResize', 'diskRemove'],
        async play() {
          const { manager } = site;
          await site.done(manager.addDisk('cold', { sizeBytes: MiB }, null));
          await site.done(manager.resizeDisk('cold', 'disk1', { addBytes: MiB }, null));
          await site.done(manager.removeDisk('cold', 'disk1', null));
        },
      },
      {
        name: 'disks in the recycle bin',
        operations: ['diskReturn', 'undo'],
        async play(round) {
          const { manager } = site;
          const last = () => manager.bin.list().at(-1)!.id;
          await site.done(manager.addDisk('cold', { sizeBytes: MiB }, null));
          await site.done(manager.removeDisk('cold', 'disk1', null));
          await site.wait(manager.bin.restore(last()));
          await site.done(manager.removeDisk('cold', 'disk1', null));
          await snapshot('cold', `undo-${round}`);
          await site.done(manager.snapshots.revert('cold', `undo-${round}`, false, null));
          await site.wait(manager.bin.restore(last()));
          for (const { id } of manager.bin.list()) await site.wait(manager.bin.purge(id));
          await removeSnapshot('cold', `undo-${round}`);
        },
      },
      {
        name: 'copies of disks',
        operations: ['diskCopy', 'diskAdd'],
        async play() {
          const { manager } = site;
          await site.done(manager.copyDisk('cold', {}, { vm: 'web', disk: 'disk0' }, null));
          await site.done(manager.removeDisk('cold', 'disk1', null, true));
        },
      },
      {
        name: 'CD-ROMs',
        operations: ['cdromInsert', 'cdromEject'],
        async play() {
          await site.done(site.manager.insertIso('cold', 'cdrom0', 'tools', null));
          await site.done(site.manager.ejectIso('cold', 'cdrom0', null));
        },
      },
      {
        name: 'restores',
        operations: ['restore', 'liveRestore'],
        async play() {
          await site.done(restore({}));
          await site.done(restore({ live: true }));
          await site.until(() => site.manager.vm('cold').spec.snapshots === undefined);
          await stop('cold');
        },
      },
      {
        name: 'cancelled live restores',
        operations: ['restoreUndo'],
        async play() {
          cluster.world.kept.blockMs = 60_000;
          await site.wait(restore({ live: true }));
          await site.until(() => cluster.running('cold').length > 0);
          await site.wait(site.manager.restores.live.cancel('cold', true));
          await site.until(() => site.manager.vm('cold').spec.snapshots === undefined);
          cluster.world.kept.blockMs = 100;
        },
      },
      drills(site),
    ],
  };
}

/** A VM goes into the recycle bin, comes back, and goes again until it expires. */
function recycling(
  site: AgingSite,
  disk: { readonly storage?: string } = {},
): Site['rows'][number] {
  return {
    name: `the recycle bin${disk.storage === undefined ? '' : ' on Ceph'}`,
    async play(round) {
      const { manager, cluster } = site;
      const name = `binned-${round}`;
      if (round === 1) await site.wait(manager.bin.setKeep(6000));
      await cluster.makeWeb({ name, disks: [{ sizeBytes: 2 ** 20, ...disk }] });
      await site.wait(manager.discardVm(name));
      await site.wait(manager.bin.restore(name));
      await site.wait(manager.discardVm(name));
      await site.until(() => manager.bin.list().length === 0);
    },
  };
}

function passingVmSite(): Site {
  const site = new AgingSite();
  const { cluster, repository } = site;
  const remove = (vm: string) => site.wait(site.manager.removeVm(vm));
  return {
    site,
    async start() {
      for (const { virtual } of cluster.machines)
        virtual.capabilities = { ...virtual.capabilities, hasTpm: true };
      await cluster.start();
      await cluster.makeWeb(small);
      await site.done(site.manager.createBackup('web', { repository }, null));
      await site.done(site.manager.snapshots.create('web', { name: 'base' }, null));
    },
    rows: [
      recycling(site),
      {
        name: 'creation and removal',
        async play(round) {
          const name = `build-${round}`;
          const idempotency = { key: name, digest: name };
          await site.wait(site.manager.createVm({ ...small, name, idempotency }));
          await cluster.machine('host-1').startVm(name, 'host-2');
          await site.wait(site.manager.stopVm(name, { force: true }));
          await cluster.run(500);
          await remove(name);
        },
      },
      {
        name: 'clones, and changes of their hardware',
        operations: ['clone', 'guestConversion', 'firmware'],
        async play(round) {
          const name = `copy-${round}`;
          await site.done(site.manager.cloneVm('web', { name }, null));
          await site.wait(site.manager.changeVm(name, { tpm: true }));
          await site.done(site.manager.guestConversions.start(name, null));
          await remove(name);
        },
      },
      {
        name: 'clones of a snapshot',
        operations: ['snapshotCopy'],
        async play(round) {
          const name = `base-${round}`;
          await site.done(site.manager.cloneVm('web', { name, snapshot: 'base' }, null));
          await remove(name);
        },
      },
      {
        name: 'copies of a disk through a temporary VM, and from a backup',
        async play() {
          const { manager } = site;
          const { backups } = await site.wait(manager.repository.list({ repository }));
          for (const source of [{ vm: 'web' }, { repository, backup: backups[0]!.id }]) {
            await site.done(manager.copyDisk('web', {}, { ...source, disk: 'disk0' }, null));
            await site.done(manager.removeDisk('web', 'disk1', null, true));
          }
        },
      },
      {
        name: 'temporary VMs',
        play: () => site.done(site.manager.backupTests.start({ repository, vm: 'web' }, null)),
      },
    ],
  };
}

/** A daemon keeps its `Access` beside its host. */
function accessOf(site: AgingSite): Access {
  const { host, name } = site.cluster.machine('host-1');
  const { clock, settings } = host!;
  const random = site.cluster.world.random.stream('access');
  const access = createAccess({
    ...offlineSignIn,
    ...{ self: name, settings, random, clock },
    secrets: {
      create: () => random.id(),
      digest: (text) => `${text}#`,
      hashPassword: async (text) => `${text}#`,
      checkPassword: async (text, hash) => hash === `${text}#`,
    },
    addEvent() {},
  });
  site.beside.push(access);
  return access;
}

/** A login lasts 10 s. */
function visitedSite(): Site {
  const site = new AgingSite({ hosts: 2 });
  const { cluster } = site;
  let access: Access;
  return {
    site,
    async start() {
      const lifetime = vi.spyOn(accessLimits, 'loginLifetimeMs', 'get');
      lifetime.mockReturnValue(10_000);
      onTestFinished(() => lifetime.mockRestore());
      await cluster.start();
      access = accessOf(site);
      await site.wait(access.users.create({ name: 'ann', role: 'admin', password }));
    },
    rows: [
      {
        name: 'logins',
        async play(round) {
          await cluster.run(15_000);
          // One login is ended, and the other is left to expire.
          const ended = await site.wait(access.logins.login('ann', password, `192.0.2.${round}`));
          await site.wait(access.tokens.revoke(null, ended.id));
          await site.wait(access.logins.login('ann', password, `198.51.100.${round}`));
        },
      },
    ],
  };
}

function administeredSite(): Site {
  const site = new AgingSite();
  const { cluster } = site;
  let access: Access;
  return {
    site,
    async start() {
      await cluster.start();
      await cluster.makeWeb(small);
      access = accessOf(site);
    },
    rows: [
      {
        name: 'users and tokens',
        async play(round) {
          const name = `user-${round}`;
          await site.wait(access.users.create({ name, role: 'viewer', password }));
          await site.wait(access.tokens.create(null, { name, user: name }));
          await site.wait(access.users.remove(name));
        },
      },
      {
        name: 'edits of settings',
        async play(round) {
          const { projects, firewall, policies, webhooks } = site.manager;
          const name = `team-${round}`;
          await site.wait(projects.create(name, {}));
          await site.wait(projects.change(name, { quota: { cpus: round } }));
          await site.wait(projects.remove(name));
          await site.wait(firewall.create({ name }));
          await site.wait(firewall.remove(name));
          await site.wait(policies.create(name, policy));
          await site.wait(policies.remove(name));
          await site.wait(webhooks.create({ name, ...webhook }));
          await site.wait(webhooks.remove(name));
        },
      },
      {
        name: 'edits of a VM',
        async play(round) {
          await site.wait(site.manager.changeVm('web', { tags: [`tag-${round}`] }));
          await site.wait(site.manager.changeVm('web', { name: `web-${round}` }));
          await site.wait(site.manager.changeVm(`web-${round}`, { name: 'web' }));
        },
      },
      {
        name: 'tasks',
        play: () =>
          site.done(site.manager.repository.verify({ repository: site.repository }, null)),
      },
    ],
  };
}

/** Two nodes and a witness. `web` runs on host-1. */
function rebootedSite(): Site {
  const site = new AgingSite({ witnesses: ['host-3'], timings: { retreatDelayMs: 3000 } });
  const { cluster } = site;
  const other = cluster.machine('host-2');
  const isWhole = () =>
    recordsOf(cluster).every((it) => it.kind !== 'disk' || it.inSync.length === 2);
  return {
    site,
    async start() {
      await cluster.start();
      await cluster.runWeb({ ...small, disks: [{ sizeBytes: MiB, policy }] });
    },
    rows: [
      {
        name: 'reboots with retreat and return',
        async play(round) {
          const name = `away-${round}`;
          await site.done(site.manager.snapshots.create('web', { name }, null));
          other.crash();
          // After six retreats in a row, each waits for up to ten minutes. Only a long run has time for that.
          if (round > 6 && !isLongRun) await cluster.run(8000);
          else await cluster.until(() => votersOf(cluster).join() === 'host-1', 700_000, 1000);
          await other.boot();
          await untilVoters(cluster, home, 120_000);
          await site.until(isWhole);
          await site.done(site.manager.snapshots.remove('web', name, null));
        },
      },
      {
        name: 'maintenance',
        async play() {
          for (const on of [true, false]) {
            await site.wait(site.manager.maintenance.set('host-2', { on }));
            await cluster.run(2000);
          }
        },
      },
    ],
  };
}

/** `web` runs on host-1, with its disk on Ceph and a service check. A webhook gets the events. */
function cephSite(): Site {
  const site = new AgingSite({ ceph: true });
  const { cluster } = site;
  const { storage } = scenarioCeph;
  const move = (to: string) => site.done(site.manager.moveDisk('web', 'disk0', { to }, null));
  return {
    site,
    async start() {
      for (const { virtual } of cluster.machines) virtual.webhookSender = { post: async () => 200 };
      await cluster.start();
      await cluster.addCeph();
      await cluster.runWeb({ ...small, checks: ['exec:true'] });
      await site.wait(site.manager.webhooks.create({ name: 'chat', ...webhook }));
      await move(storage);
    },
    rows: [
      {
        name: 'moves of disks',
        operations: ['diskMove'],
        play: () => move('builtin').then(() => move(storage)),
      },
      {
        name: 'snapshots on Ceph',
        async play(round) {
          await site.done(site.manager.snapshots.create('web', { name: `day-${round}` }, null));
          await site.done(site.manager.snapshots.remove('web', `day-${round}`, null));
        },
      },
      {
        name: 'linked clones',
        operations: ['diskFlatten'],
        async play(round) {
          const name = `linked-${round}`;
          await site.done(site.manager.cloneVm('web', { name }, null));
          await site.done(site.manager.flattenDisk(name, 'disk0', null));
          await site.wait(site.manager.removeVm(name));
        },
      },
      recycling(site, { storage: 'ceph' }),
      { ...drills(site), name: 'drills on Ceph' },
    ],
  };
}

/** An update restarts every daemon, so this site shows mainly what stays on disk. */
function updatedSite(): Site {
  const site = new AgingSite();
  const { cluster } = site;
  async function untilEnded(status: () => Promise<{ readonly state: string }>): Promise<void> {
    let state = 'running';
    for (let polls = 0; polls < 200 && state === 'running'; polls += 1) {
      // Its host may restart, and then never answers.
      if (cluster.machine('host-1').host !== null)
        status().then(
          (it) => (state = it.state),
          () => {},
        );
      await cluster.run(2000);
    }
    expect(state).toBe('done');
  }
  return {
    site,
    async start() {
      equipMachines(cluster);
      for (const { virtual } of cluster.machines) {
        virtual.software = virtualSoftware(virtual, cluster.world.time);
        virtual.capabilities = { ...virtual.capabilities, bridges: ['br0'], vlanBridges: ['br0'] };
        void new VirtualHostNetwork(virtual, cluster.world);
      }
      await cluster.start();
      await cluster.runWeb(small);
    },
    rows: [
      {
        name: 'cluster updates',
        clusterOperations: ['update'],
        async play() {
          const { boots } = cluster.machine('host-3').virtual;
          await site.wait(site.manager.update.begin({}));
          await untilEnded(() => site.manager.update.status());
          expect(cluster.machine('host-3').virtual.boots).toBe(boots + 1);
        },
      },
      {
        name: "changes of the hosts' networks",
        clusterOperations: ['networkChange'],
        async play() {
          for (const change of [{ add: [7] }, { remove: [7] }]) {
            await site.wait(
              site.manager.hostNetworks.begin({ vlans: { bridge: 'br0', ...change } }),
            );
            await untilEnded(() => site.manager.hostNetworks.status());
          }
        },
      },
      {
        name: 'qualifications',
        clusterOperations: ['qualification'],
        play: () => site.done(site.manager.qualifications.start({ only: harmless }, null)),
      },
    ],
  };
}

/** `web` runs on host-2, whose daemon crashes. */
function crashedSite(): Site {
  const site = new AgingSite({ keepers: true });
  const { cluster } = site;
  const home = cluster.machine('host-2');
  const last = (type: string) => home.manager.events().findLast((it) => it.type === type);
  return {
    site,
    async start() {
      await cluster.start();
      await cluster.makeWeb(small);
      await home.startVm('web');
    },
    rows: [
      {
        name: 'graces and interrupted tasks',
        async play(round) {
          const spec = { kind: 'image.add', title: `Add image os-${round}` };
          const { id } = home.manager.tasks.start(spec, () => new Promise(() => {}));
          await cluster.run(2000);
          home.killDaemon();
          await site.until(() => site.manager.vm('web').grace !== undefined);
          await cluster.run(500);
          await home.boot();
          await site.until(() => last('task.interrupted')?.details?.['task'] === id);
        },
      },
    ],
  };
}

export const sites = {
  standby: standbySite,
  vm: vmSite,
  passingVms: passingVmSite,
  logins: visitedSite,
  administration: administeredSite,
  reboots: rebootedSite,
  crashes: crashedSite,
  ceph: cephSite,
  updates: updatedSite,
} as const;

export type SiteName = keyof typeof sites;

/** Only a long run plays these. */
export const slowSites: readonly SiteName[] = ['updates'];

/** The operations that no row performs, and why. */
export const unplayedOperations: Partial<Record<OperationKind | ClusterOperation, string>> = {
  recovery: 'It follows a failure in the middle of another operation.',
  caRotation: 'Simulated hosts have no certificates.',
  shutdown: 'It ends all daemons, and leaves one setting.',
};
