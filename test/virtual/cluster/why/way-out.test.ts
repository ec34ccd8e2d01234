// There is always a way out: in each state in which a VM is down, every command that `vm why` suggests works, and its
// further advice ends with a running VM.

import { expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { vmReasons } from '../../../../src/model/monitoring/explanation.ts';
import { isLongRun } from '../../../support/effort.ts';
import { commandsOf, GiB, MiB, WhyCluster } from './fixture.ts';

const on = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));
const mirrored = { sizeBytes: MiB };
const single = { sizeBytes: MiB, policy: 'single' };
const withSingleDisk = {
  disks: [mirrored, single],
  hosts: undefined,
  objectHosts: { namespace: on(1, 2, 3), disk0: on(1, 2, 3), disk1: on(4) },
};
const onlyOn = (...numbers: number[]) => ({ affinity: { hosts: on(...numbers), required: true } });
const crash = (cluster: WhyCluster, ...numbers: number[]) => {
  for (const host of on(...numbers)) cluster.machine(host).crash();
};
const snapshot = (cluster: WhyCluster) =>
  cluster.at().snapshots.create('web', { memory: true }, null);
const suspend = (cluster: WhyCluster) => cluster.at().suspendVm('web', null);

async function fillOtherHosts(cluster: WhyCluster): Promise<void> {
  for (const number of [1, 2, 3]) {
    await cluster.addVm(`big${number}`, number, { memoryBytes: 7 * GiB, priority: 'low' });
  }
  crash(cluster, 4);
}

async function failStarts(cluster: WhyCluster): Promise<void> {
  for (const { virtual } of cluster.machines) {
    virtual.startFailure = new HoldfastError('guest-failed', 'QEMU exited');
  }
  cluster.machine('host-4').guest('web').exit(false, 'it crashed');
}

/** `web` runs on host-4 with the settings `vm`. After `first` comes the `fault`, which by default is that host's crash. */
const states = [
  { name: 'it is suspended', reason: 'off', first: suspend },
  { name: 'it is unprotected', reason: 'host-failed', vm: { protected: false } },
  { name: 'a disk is lost', reason: 'storage', vm: withSingleDisk },
  {
    name: 'a disk with a snapshot is lost',
    reason: 'storage',
    vm: withSingleDisk,
    first: snapshot,
  },
  {
    name: 'a disk of a suspended VM is lost',
    reason: 'storage',
    vm: withSingleDisk,
    first: suspend,
  },
  {
    name: 'it has a snapshot, and no quorum',
    reason: 'storage',
    first: snapshot,
    fault: (cluster) => crash(cluster, 1, 3, 4),
  },
  {
    name: 'no host has room',
    reason: 'capacity',
    vm: { memoryBytes: 2 * GiB },
    fault: fillOtherHosts,
  },
  {
    name: 'its former guest may write',
    reason: 'fence',
    vm: { disks: [{ path: '/dev/lun' }], hosts: undefined },
  },
  { name: 'its only host is down', reason: 'rule', vm: onlyOn(4) },
  {
    name: 'it is suspended, and its only host is down',
    reason: 'rule',
    vm: onlyOn(4),
    first: suspend,
  },
  {
    name: 'its other host is in maintenance',
    reason: 'maintenance',
    vm: onlyOn(3, 4),
    first: (cluster) => cluster.at().maintenance.set('host-3', { on: true }),
  },
  { name: 'HA is disarmed', reason: 'disarmed', first: (cluster) => cluster.at().ha.disarm({}) },
  {
    name: 'the cluster is shut down',
    reason: 'cluster-shutdown',
    fault: (cluster) => cluster.wait(cluster.at().shutdown.cluster({ timeoutMs: 5000 })),
  },
  { name: 'its starts fail', reason: 'retry', fault: failStarts },
  { name: 'HA has given up', reason: 'restart-limit', vm: { maxRestarts: 1 }, fault: failStarts },
  {
    name: 'it starts after a VM that is down',
    reason: 'dependency',
    async fault(cluster) {
      await cluster.addVm('db', 4, onlyOn(4));
      await cluster.wait(cluster.at().changeVm('web', { after: ['db'] }));
      crash(cluster, 4);
    },
  },
];

async function arrange({ vm = {}, first, fault = async (cluster) => crash(cluster, 4) }) {
  const cluster = await WhyCluster.started({ hosts: 4 });
  await cluster.addVm('web', 4, vm);
  if (first !== undefined) await cluster.wait(first(cluster));
  await cluster.until(() => cluster.at(4).tasks.activeCount() === 0, 20_000);
  await cluster.run(600);
  await fault(cluster);
  await cluster.run(7000);
  for (const { virtual } of cluster.machines) virtual.startFailure = null;
  return cluster;
}

/** Without the commands that only show something. */
const remediesIn = (answer) =>
  commandsOf(answer).filter((command) => !/ (why|list|logs|status|show)\b/.test(command));

/** vm.test.ts follows the advice for the reasons of the other states. */
const sampled = [
  'it is suspended',
  'its former guest may write',
  'a disk with a snapshot is lost',
  'it has a snapshot, and no quorum',
];
const sample = states.filter(({ name }) => sampled.includes(name));

it.each(isLongRun ? states : sample)('when $name', async (state) => {
  for (let choice = 0, choices = 1; choice < choices; choice += 1) {
    const cluster = await arrange(state);
    let name = 'web';
    let answer = await cluster.why(name);
    expect(answer.reason).toBe(state.reason);
    choices = remediesIn(answer).length;
    const followed: string[] = [];
    while (cluster.running(name).length === 0 && followed.length < 4) {
      const command = remediesIn(answer)[followed.length === 0 ? choice : 0];
      expect(command, `${followed.join('; ')}: ${answer.summary}`).toBeDefined();
      followed.push(command);
      await cluster.follow(answer, command);
      if (command.includes('vm recover')) {
        name = 'recovered';
        // Its guest finds what the original's has written.
        cluster.allowViolation('no-lost-write');
      }
      await cluster.run(3000);
      answer = await cluster.why(name);
    }
    expect(cluster.running(name), `after ${followed.join('; ')}`).toHaveLength(1);
  }
});

it('covers every reason for which a VM stays down', () => {
  const notDown = `running migrating hung image-missing other-partition unprotected protection-pending degraded not-redundant no-failover
    unreadable backup-failing live-restore disk-detached nic-detached panicked frozen out-of-space path-lost path-unshared path-unstable watchdog-off cpu-unlimited device-absent basic-cpu unencrypted network-faulty storage-link-lost service-starting service-failing service-unknown
    breaks-project disk-too-large duplicate-identity firewall-behind host-lacks-cpu qemu-defect repair-lacks-space report-failed needs-fence snapshot-old`;
  const besideMain = 'pool-empty votes-lost standby-failed standby-incomplete standby-late';
  const passing =
    'starting stopping restarting creating removing host-silent daemon-silent lock no-master';
  const withoutCommand = 'disk-served requirement';
  const followedInVmTest = 'paused reserve';
  const followedInSwitchoverTest = 'superseded';
  const others = [
    notDown,
    besideMain,
    passing,
    withoutCommand,
    followedInVmTest,
    followedInSwitchoverTest,
  ]
    .join(' ')
    .split(/\s+/);
  expect(new Set([...others, ...states.map(({ reason }) => reason)])).toEqual(new Set(vmReasons));
});
