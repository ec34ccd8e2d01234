// The operations that sequences draw from. To add one, add a row; the copies that it leaves are found and checked.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { ApiClient } from '../../../src/api/client/client.ts';
import { isUpdating } from '../../../src/model/ha/update.ts';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import type { SeededRandom } from '../../support/seeded-random.ts';
import type { Copies } from './copies.ts';
import { importVm } from './imports.ts';
import { replaceLive, replaceLiveAndCancel, untilFilled } from './live-restores.ts';
import { useBinInPartition } from './partitioned-bin.ts';
import type { Promises } from './promises.ts';
import {
  asksForUsb,
  clientOf,
  groupName,
  hardDisks,
  isoName,
  MiB,
  poolName,
  type Testbed,
  usualIops,
  vmName,
} from './testbed.ts';

export type Power = 'running' | 'off' | 'suspended';

/** What a step begins with. */
export interface State {
  readonly vm: VmReply;
  readonly power: Power;
  readonly copies: Copies;
}

export interface Context extends State {
  readonly testbed: Testbed;
  readonly promises: Promises;
  /** Of a random host. */
  readonly client: ApiClient;
  readonly random: SeededRandom;
  /** For what the operation creates. */
  readonly name: string;
  /** A random one of the VM's snapshots, and of its disks in the built-in store. */
  readonly snapshot: string;
  readonly disk: string;
  readonly follow: <Result>(
    task: Promise<{ id: string; result?: Result | null }>,
  ) => Promise<Result>;
}

/** Whether an operation that has succeeded has had its effect, given the VM at the end of the step. */
export type Effect = (after: VmReply) => boolean;

export interface Operation {
  readonly weight: number;
  readonly isPossible?: (state: State) => boolean;
  /** The guest may boot afterwards. */
  readonly boots?: true;
  /** It empties the VM's host, which restarts a guest that asks for a USB device. */
  readonly evacuates?: true;
  /** It takes a host away, so no other one may be down. */
  readonly needsAllHosts?: true;
  /** The only operations that may share its step; absent: any. */
  readonly partners?: readonly string[];
  /** Rejects with an `ApiError` if it is refused or fails. */
  run(context: Context): Promise<Effect | void>;
}

const runs = ({ power }: State) => power === 'running';
const isAwake = ({ power }: State) => power !== 'suspended';
const hasSnapshot = ({ copies }: State) => copies.snapshots.size > 0;
const isReplaceable = ({ power, copies, vm }: State) =>
  power === 'off' && copies.coveringBackup(vm) !== undefined;
const pathDisk = (vm: VmReply) => hardDisks(vm).find((disk) => 'path' in disk)?.name;
const hasNoPath = ({ vm }: State) => pathDisk(vm) === undefined;
const lists = ({ spec }: VmReply, snapshot: string) =>
  spec.snapshots?.some(({ name }) => name === snapshot) === true;

function activeMemoryBytes({ pending, spec }: VmReply): number {
  return Number(pending.find(({ field }) => field === 'memoryBytes')?.active ?? spec.memoryBytes);
}

function sizeOf(vm: VmReply, name: string): number {
  const disk = hardDisks(vm).find((one) => one.name === name);
  return disk !== undefined && 'sizeBytes' in disk ? disk.sizeBytes : Number.POSITIVE_INFINITY;
}

async function takeSnapshot({ client, follow, name }: Context, memory: boolean): Promise<Effect> {
  await follow(client.call('POST /v1/vms/:vm/snapshots', { vm: vmName, body: { name, memory } }));
  return (after) => lists(after, name);
}

async function wasCancelled({ client }: Testbed): Promise<boolean> {
  const { tasks } = await client.call('GET /v1/tasks');
  return tasks.some(({ kind, state }) => kind === 'host.drain-device' && state === 'cancelled');
}

async function setUsb({ client }: Context, usb: string[]): Promise<Effect> {
  await client.call('PATCH /v1/vms/:vm', { vm: vmName, body: { usb } });
  return ({ spec }) => (spec.usb ?? []).join() === usb.join();
}

/** Into a new VM. The copy of that copy goes through a temporary VM. */
async function copyFirstDisk(
  { client, follow, copies, name }: Context,
  source: { vm: string } | { backup: string; repository: string } | { binItem: string },
): Promise<void> {
  copies.ofOneDisk.add(name);
  const body = { name, memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }], allowDegraded: true };
  await client.call('POST /v1/vms', { body });
  for (const copyOf of [
    { ...source, disk: 'disk0' },
    { vm: name, disk: 'disk1' },
  ])
    await follow(client.call('POST /v1/vms/:vm/disks', { vm: name, body: { copyOf } }));
}

const table = {
  snapshot: {
    weight: 5,
    isPossible: (state) => isAwake(state) && hasNoPath(state),
    run: (context) => takeSnapshot(context, false),
  },
  memorySnapshot: {
    weight: 1,
    isPossible: (state) => runs(state) && hasNoPath(state),
    run: (context) => takeSnapshot(context, true),
  },
  revert: {
    weight: 3,
    isPossible: hasSnapshot,
    boots: true,
    async run({ client, follow, promises, snapshot }) {
      await promises.insisting((purge) =>
        follow(
          client.call('POST /v1/vms/:vm/snapshots/:snapshot/revert', {
            vm: vmName,
            snapshot,
            body: { removeLater: true, ...purge },
          }),
        ),
      );
    },
  },
  removeSnapshot: {
    weight: 6,
    isPossible: hasSnapshot,
    async run({ client, follow, promises, snapshot }) {
      await promises.insisting((query) =>
        follow(
          client.call('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm: vmName, snapshot, query }),
        ),
      );
      return (after) => !lists(after, snapshot);
    },
  },
  expireSnapshot: {
    weight: 1,
    isPossible: hasSnapshot,
    async run({ client, snapshot }) {
      // A short time would remove the snapshot under the later steps.
      const body = { expiresInMs: 86_400_000 };
      await client.call('PATCH /v1/vms/:vm/snapshots/:snapshot', { vm: vmName, snapshot, body });
    },
  },
  exportSnapshot: {
    weight: 2,
    isPossible: hasSnapshot,
    run: ({ copies, vm, snapshot, client }) => copies.checkSnapshot(vm, snapshot, client),
  },
  export: {
    weight: 4,
    isPossible: (state) => !runs(state),
    async run({ copies, client, disk }) {
      copies.exports.push(await copies.read(client, vmName, [disk]));
    },
  },
  backup: {
    weight: 8,
    async run({ client, follow, copies, testbed: { repository } }) {
      copies.isRepositoryChanged = true;
      const { id } = await follow(
        client.call('POST /v1/vms/:vm/backups', { vm: vmName, body: { repository } }),
      );
      return () => copies.backups.has(id);
    },
  },
  restore: {
    weight: 2,
    isPossible: ({ copies }) => copies.backups.size > 0,
    async run({ client, follow, copies, random, name, testbed: { repository } }) {
      const [id, instant] = random.pick([...copies.backups]);
      copies.vms.set(name, instant);
      await follow(
        client.call('POST /v1/backups/:backup/restore', { backup: id, body: { repository, name } }),
      );
    },
  },
  /** A second guest runs until the end of the step. */
  liveRestore: {
    weight: 5,
    isPossible: ({ copies }) => copies.backups.size > 0,
    partners: [
      'liveRestore',
      'restore',
      'prune',
      'backup',
      'clone',
      'migrate',
      'maintenance',
      'update',
    ],
    async run({ client, follow, copies, random, name, testbed }) {
      const [backup, instant] = random.pick([...copies.backups]);
      copies.live.push([name, instant]);
      const body = { repository: testbed.repository, name, identity: 'new', live: true } as const;
      await follow(client.call('POST /v1/backups/:backup/restore', { backup, body }));
      await untilFilled(testbed, name);
    },
  },
  replace: {
    weight: 12,
    isPossible: isReplaceable,
    partners: ['start', 'backup', 'clone', 'restore', 'export', 'replace'],
    async run({ client, follow, copies, vm, testbed: { repository } }) {
      const body = {
        repository,
        backup: copies.coveringBackup(vm) as string,
        removeSnapshots: true,
      };
      await follow(client.call('POST /v1/vms/:vm/restore', { vm: vmName, body }));
    },
  },
  liveReplace: {
    weight: 10,
    isPossible: isReplaceable,
    partners: ['liveReplace', 'start', 'restore'],
    async run(context) {
      await replaceLive(context);
      await untilFilled(context.testbed, vmName);
    },
  },
  cancelledReplace: {
    weight: 10,
    isPossible: isReplaceable,
    partners: [],
    async run(context) {
      await replaceLiveAndCancel(context, context.random.pick([0, 1000, 3000]));
      return ({ spec }) => isDeepStrictEqual(spec.snapshots, context.vm.spec.snapshots);
    },
  },
  /** Of another VM. A drain would wait for one that a fault has left half imported. */
  import: {
    weight: 4,
    partners: [
      'import',
      'snapshot',
      'backup',
      'clone',
      'restore',
      'migrate',
      'maintenance',
      'update',
    ],
    run: importVm,
  },
  prune: {
    weight: 1,
    isPossible: ({ copies }) => copies.backups.size > 1,
    async run({ client, follow, copies, random, testbed: { repository } }) {
      const id = random.pick([...copies.backups.keys()]);
      copies.isRepositoryChanged = true;
      await follow(client.call('POST /v1/backups/prune', { body: { repository, backups: [id] } }));
      return () => !copies.backups.has(id);
    },
  },
  clone: {
    weight: 3,
    async run({ client, follow, name }) {
      await follow(client.call('POST /v1/vms/:vm/clone', { vm: vmName, body: { name } }));
    },
  },
  binInPartition: { weight: 4, needsAllHosts: true, partners: [], run: useBinInPartition },
  /** The clone stays in the recycle bin until the end of the step, also through a drain or a fault. */
  copyFromBin: {
    weight: 4,
    async run(context) {
      const { client, follow, promises } = context;
      const name = `${context.name}-removed`;
      await follow(client.call('POST /v1/vms/:vm/clone', { vm: vmName, body: { name } }));
      promises.note(await client.call('DELETE /v1/vms/:vm', { vm: name }));
      await copyFirstDisk(context, { binItem: name });
    },
  },
  copyDisk: { weight: 2, run: (context) => copyFirstDisk(context, { vm: vmName }) },
  copyBackupDisk: {
    weight: 1,
    isPossible: ({ copies }) => copies.backups.size > 0,
    run(context) {
      const { copies, random, name, testbed } = context;
      const [backup, instant] = random.pick([...copies.backups]);
      copies.vms.set(name, instant);
      return copyFirstDisk(context, { backup, repository: testbed.repository });
    },
  },
  cloneSnapshot: {
    weight: 2,
    isPossible: hasSnapshot,
    async run({ client, follow, copies, name, snapshot }) {
      copies.vms.set(name, copies.snapshots.get(snapshot));
      await follow(client.call('POST /v1/vms/:vm/clone', { vm: vmName, body: { name, snapshot } }));
    },
  },
  suspend: {
    weight: 2,
    isPossible: (state) => runs(state) && hasNoPath(state),
    run: async ({ client, follow }) =>
      void (await follow(client.call('POST /v1/vms/:vm/suspend', { vm: vmName }))),
  },
  stop: {
    weight: 1,
    isPossible: runs,
    boots: true,
    run: async ({ client, random }) =>
      void (await client.call('POST /v1/vms/:vm/stop', {
        vm: vmName,
        body: { force: random.chance(0.5) },
      })),
  },
  start: {
    weight: 6,
    isPossible: (state) => !runs(state),
    run: async ({ client }) => void (await client.call('POST /v1/vms/:vm/start', { vm: vmName })),
  },
  reboot: {
    weight: 1,
    isPossible: runs,
    boots: true,
    run: async ({ client }) => void (await client.call('POST /v1/vms/:vm/reboot', { vm: vmName })),
  },
  drill: {
    weight: 1,
    isPossible: runs,
    boots: true,
    needsAllHosts: true,
    async run({ client, follow, random, vm }) {
      const subject = random.chance(0.5)
        ? ({ kind: 'vm', name: vmName } as const)
        : ({ kind: 'host', name: vm.host as string } as const);
      await follow(client.call('POST /v1/drills', { body: { ...subject, guests: [vmName] } }));
    },
  },
  /** Its guests are emulated, so it never passes. A fault may also end its steps, but must not change their data. */
  qualify: {
    weight: 1,
    isPossible: runs,
    partners: ['qualify', 'migrate', 'snapshot', 'removeSnapshot', 'backup'],
    async run({ client, follow, random }) {
      const only = [
        'links',
        'devices',
        random.pick(['migration', 'snapshot', 'backup'] as const),
      ] as const;
      const { id } = await follow(client.call('POST /v1/qualifications', { body: { only } }));
      const { findings } = (await client.call('GET /v1/qualifications/:id', { id })).report;
      assert.deepEqual(
        findings.filter(({ code }) => code === 'data-wrong'),
        [],
      );
    },
  },
  migrate: {
    weight: 4,
    isPossible: runs,
    async run({ client, follow }) {
      for (const one of await client.call('POST /v1/vms/:vm/migrate', { vm: vmName }))
        await follow(Promise.resolve(one));
    },
  },
  /** The end of the step ends the maintenance. */
  maintenance: {
    weight: 1,
    evacuates: true,
    isPossible: runs,
    needsAllHosts: true,
    async run({ client, testbed, vm }) {
      await client.call('PUT /v1/hosts/:host/maintenance', {
        host: vm.host as string,
        body: { on: true, allowRestart: true },
      });
      await testbed.until('the host in maintenance is empty', async () => {
        const { host, note } = await testbed.client.vm(vmName);
        const hosts = await testbed.client.hosts();
        const isOn = hosts.some(({ maintenance }) => maintenance === true);
        return isOn && host === vm.host ? `the VM is still there: ${note}` : null;
      });
    },
  },
  /** Of a device with a replica of the VM. The replicas move to another device of their host. */
  drainDevice: {
    weight: 2,
    needsAllHosts: true,
    async run({ client, testbed, random, vm }) {
      const components = vm.objects.flatMap((object) => object.components);
      const { host, device } = random.pick(components);
      const target = { host, device: device ?? 'main' };
      await client.call('PUT /v1/hosts/:host/devices/:device/drain', {
        ...target,
        body: { force: true },
      });
      if (random.chance(0.3)) return; // it is cancelled while the replicas move
      await testbed.until('the device is drained', async () => {
        const { replicas } = await testbed.client.call(
          'GET /v1/hosts/:host/devices/:device/drain',
          target,
        );
        const left = replicas.find(({ state }) => state !== 'blocked');
        const hosts = await testbed.client.hosts();
        const isOn = hosts.some(({ devices }) => devices.some(({ drain }) => drain));
        return left === undefined || (!isOn && (await wasCancelled(testbed)))
          ? null
          : `${left.disk} is ${left.state}`;
      });
    },
    // With two devices drained, no new disk has a place.
    get partners(): string[] {
      return Object.keys(operations).filter((name) => name !== 'drainDevice');
    },
  },
  /** Of the VM's host, without a reboot. After a failure, its user resumes it. */
  update: {
    weight: 1,
    evacuates: true,
    isPossible: runs,
    needsAllHosts: true,
    get partners(): string[] {
      const ofHosts = ['maintenance', 'drainHost', 'drill'];
      return Object.keys(operations).filter((name) => !ofHosts.includes(name));
    },
    async run({ client, testbed, vm }) {
      const host = testbed.host(vm.host);
      writeFileSync(join(host.folder, 'update.sh'), '#!/bin/sh\nsleep 1\n', { mode: 0o700 });
      const body = { hosts: [host.name], reboot: 'never', allowDowntime: true } as const;
      await client.call('POST /v1/cluster/update', { body });
      await testbed.until('the update has ended', async () => {
        const status = await testbed.client.call('GET /v1/cluster/update');
        if (status.state === 'failed') await testbed.client.call('POST /v1/cluster/update/resume');
        return isUpdating(status.state) || status.state === 'failed'
          ? JSON.stringify(status)
          : null;
      });
    },
  },
  /** As for a reboot. The end of the step calls the shutdown off. */
  drainHost: {
    weight: 1,
    evacuates: true,
    isPossible: runs,
    needsAllHosts: true,
    run: async ({ testbed, vm }) =>
      void (await clientOf([testbed.host(vm.host)]).call('POST /v1/host/shutdown')),
  },
  addDisk: {
    weight: 3,
    isPossible: (state) => isAwake(state) && hardDisks(state.vm).length < 3,
    async run({ client, follow, testbed }) {
      const disk = testbed.newDisk();
      await follow(client.call('POST /v1/vms/:vm/disks', { vm: vmName, body: disk }));
      return (after) => hardDisks(after).some(({ serial }) => serial === disk.serial);
    },
  },
  removeDisk: {
    weight: 2,
    isPossible: (state) => isAwake(state) && hardDisks(state.vm).length > 1,
    async run({ client, follow, promises, random, vm }) {
      const disk = random.pick(hardDisks(vm).slice(1));
      await promises.insisting((query) =>
        follow(
          client.call('DELETE /v1/vms/:vm/disks/:disk', { vm: vmName, disk: disk.name, query }),
        ),
      );
      return (after) => hardDisks(after).every(({ serial }) => serial !== disk.serial);
    },
  },
  insertIso: {
    weight: 2,
    isPossible: isAwake,
    async run({ client, follow }) {
      await follow(
        client.call('PUT /v1/vms/:vm/drives/:drive', {
          vm: vmName,
          drive: 'cdrom',
          body: { from: isoName },
        }),
      );
    },
  },
  ejectIso: {
    weight: 1,
    isPossible: ({ vm }) => vm.spec.disks.some(({ name }) => name === 'cdrom'),
    async run({ client, follow }) {
      await follow(client.call('DELETE /v1/vms/:vm/drives/:drive', { vm: vmName, drive: 'cdrom' }));
    },
  },
  growDisk: {
    weight: 3,
    isPossible: isAwake,
    async run({ client, follow, vm, disk }) {
      await follow(
        client.call('POST /v1/vms/:vm/disks/:disk/resize', {
          vm: vmName,
          disk,
          body: { addBytes: MiB },
        }),
      );
      return (after) => sizeOf(after, disk) >= sizeOf(vm, disk) + MiB;
    },
  },
  moveToPath: {
    weight: 3,
    isPossible: (state) =>
      isAwake(state) && hasNoPath(state) && !hasSnapshot(state) && hardDisks(state.vm).length > 1,
    async run({ client, follow, testbed, vm, name }) {
      const disk = hardDisks(vm).at(-1)?.name as string;
      const to = join(testbed.folder, `${name}.raw`);
      await follow(
        client.call('POST /v1/vms/:vm/disks/:disk/move', { vm: vmName, disk, body: { to } }),
      );
    },
  },
  moveToStore: {
    weight: 12,
    isPossible: (state) => !hasNoPath(state),
    async run({ client, follow, vm }) {
      const disk = pathDisk(vm) as string;
      await follow(
        client.call('POST /v1/vms/:vm/disks/:disk/move', {
          vm: vmName,
          disk,
          body: { to: 'builtin' },
        }),
      );
      return (after) => pathDisk(after) !== disk;
    },
  },
  setPolicy: {
    weight: 2,
    async run({ client, random, disk }) {
      const policy = { failuresToTolerate: 1, stripes: random.pick([1, 2, 3]) };
      await client.call('POST /v1/vms/:vm/disks/:disk/policy', {
        vm: vmName,
        disk,
        body: { policy },
      });
    },
  },
  unpin: {
    weight: 1,
    async run({ client }) {
      await client.call('POST /v1/vms/:vm/unpin', { vm: vmName });
    },
  },
  /** A guest that is being migrated or saved grows afterwards. */
  grow: {
    weight: 3,
    isPossible: (state) => runs(state) && activeMemoryBytes(state.vm) <= 128 * MiB,
    async run({ client, vm }) {
      const body = { cpus: 2, memoryBytes: activeMemoryBytes(vm) + 128 * MiB };
      await client.call('PATCH /v1/vms/:vm', { vm: vmName, body });
    },
  },
  addUsb: {
    weight: 3,
    isPossible: (state) => isAwake(state) && !asksForUsb(state.vm),
    run: (context) => setUsb(context, [`${poolName}:optional`]),
  },
  removeUsb: {
    weight: 10,
    isPossible: ({ vm }) => asksForUsb(vm),
    run: (context) => setUsb(context, []),
  },
  firewall: {
    weight: 3,
    async run({ client, name }) {
      const rules = [{ direction: 'in', action: 'allow', comment: name } as const];
      const { id, behind } = await client.call('PATCH /v1/firewall-groups/:group', {
        group: groupName,
        body: { rules },
      });
      const isNamed = behind.some((vm) => vm.name === vmName);
      const { vms } = await client.call('GET /v1/firewall-groups/:group', { group: id });
      return () => isNamed || vms.some((vm) => vm.name === vmName && vm.isCurrent);
    },
  },
  /** The limit changes at once, and the size at the next boot. */
  set: {
    weight: 2,
    async run({ client, random, name, disk }) {
      await client.call('PATCH /v1/vms/:vm', {
        vm: vmName,
        body: {
          addTags: [name],
          cpus: 1,
          memoryBytes: random.pick([96, 100, 104]) * MiB,
          disks: { [disk]: { limits: { iops: usualIops + random.below(usualIops) } } },
        },
      });
      return ({ spec }) => spec.tags?.includes(name) === true;
    },
  },
} satisfies Record<string, Operation>;

export type OperationName = keyof typeof table;
export const operations: Readonly<Record<OperationName, Operation>> = table;
