// Disks on hard NFS mounts of Linux's server, which has its default lease of 90 s. The tests build on each other.

import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import { type EmulatedMachine, Rig, until } from './rig.ts';
import { WriterDisk } from './writer.ts';

const rig = new Rig();
const { h1, h2, nas } = rig;

const mountBoth = (host: EmulatedMachine) =>
  host.sh(`mkdir -p /mnt/v4 /mnt/v3 /run/rpcbind; rpcbind -w; rpc.statd >/dev/null 2>&1
    mount -t nfs -o hard,vers=4.2 ${nas.address}:/data/v4 /mnt/v4
    mount -t nfs -o hard,vers=3 ${nas.address}:/data/v3 /mnt/v3`);

beforeAll(async () => {
  await rig.start();
  await nas.sh(`exec >/dev/null 2>&1; mkdir -p /data/v4 /data/v3 /run/rpcbind /run/rpc_pipefs; modprobe nfsd
    mount -t nfsd nfsd /proc/fs/nfsd; mount -t rpc_pipefs pipes /run/rpc_pipefs
    for folder in v4 v3; do exportfs -o rw,no_root_squash,no_subtree_check 10.9.0.0/24:/data/$folder; done
    echo 10 >/proc/sys/fs/nfs/nlm_grace_period
    rpcbind -w; rpc.statd; nfsdcld; rpc.mountd; rpc.nfsd --grace-time 10 4`);
  await Promise.all([h1, h2].map(mountBoth));
});
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.log(await rig.evidence());
});
afterAll(() => rig.remove());

const show = (vm: string) => rig.witness.json<VmReply>(`vm show ${vm}`);
const pidOf = (vm: string) => `$(pgrep -x ${`holdfast:${vm}`.slice(0, 15)})`;
const guardOf = (vm: string) => `$(ps -o ppid= -p ${pidOf(vm)})`;
const holderOf = (vm: string) => `$(pgrep -x holdfast-holder -P ${guardOf(vm)})`;

/** Repeats a command for which an emulated host has been too slow. */
const insist = (command: string) => until(command, () => rig.holdfast(command));

async function start(vm: string, host: EmulatedMachine, mount: 'v4' | 'v3', settings = '') {
  const disk = new WriterDisk(nas, `/data/${mount}/${vm}`);
  await disk.create();
  await insist(
    `vm create ${vm} --memory 32MiB --boot disk --disk path=/mnt/${mount}/${vm}${settings}`,
  );
  await insist(`vm start ${vm} --on ${host.name}`);
  await disk.untilWrites(1);
  return disk;
}

/** Resolves with the seconds until the VM runs on that host. */
async function untilRunsOn(vm: string, host: EmulatedMachine): Promise<number> {
  const beganMs = performance.now();
  await until(`${vm} runs on ${host.name}`, async () => {
    const now = await show(vm);
    return now.host === host.name && now.power === 'running';
  });
  return Math.round((performance.now() - beganMs) / 1000);
}

const untilNoRequestIsLeft = (host: EmulatedMachine) =>
  until(`${host.name} has no guest`, () => host.sh("! pgrep '^holdfast(:|-holder)'"));

/** The routes that cut a host off from the other host and the witness, but not from the server. */
const routes = (verb: 'add' | 'delete', otherHost: number) =>
  `for n in ${otherHost} 3; do ip route ${verb} blackhole 10.9.0.$n; done`;

let locked: WriterDisk;

test('a guest takes its lock along in a migration, and keeps other programs out', async () => {
  locked = await start('locked', h2, 'v4');
  await insist('vm migrate locked --to h1');
  await locked.untilWrites(1);
  for (const host of [h1, h2]) {
    const { out } = await host.run('qemu-io -f raw -c flush /mnt/v4/locked');
    expect(out).toContain('Failed to get "write" lock');
  }
});

test('after a pulled cable the VMs restart by themselves, and only the disk without a lock gets a late write', async () => {
  const killed = await start('killed', h1, 'v4');
  const lockless = await start('lockless', h1, 'v4', ',unfenced=yes');
  await rig.untilProtected('locked', 'killed', 'lockless');

  await h1.pullCable();
  const restarts = ['lockless', 'locked', 'killed'].map((vm) => untilRunsOn(vm, h2));
  // The guest writes twice a second. Its guard and holder die with it, so only the kernel can keep its lock.
  const doomed = `${guardOf('killed')} ${holderOf('killed')} ${pidOf('killed')}`;
  await h1.sh(`sleep 5; pid=${pidOf('killed')}; echo $pid >/run/killed; kill -KILL ${doomed}`);
  for (const [pid, kernelFunction] of [
    ['$(cat /run/killed)', 'exit_aio'],
    [pidOf('lockless'), 'nfs_file_direct_write'],
  ]) {
    await until(`a process waits for a write in ${kernelFunction}`, () =>
      h1.sh(`grep ${kernelFunction} /proc/${pid}/task/*/stack`),
    );
  }
  // An emulated host is slow to start a guest beside one that runs.
  await restarts[0];
  await lockless.untilWrites(2);
  await insist('vm stop lockless --force');
  const [withoutLock, ...withLock] = await Promise.all(restarts);
  const times = `${withoutLock} s without a lock, and ${Math.min(...withLock)} s with one`;
  console.log(`The failover took ${times}.`);
  for (const disk of [locked, killed]) await disk.untilWrites(2);
  expect(await lockless.isIntact()).toBe(true);

  await h1.plugCable();
  await untilNoRequestIsLeft(h1);
  await h1.sh('head -qc 1 /mnt/v4/* >/dev/null'); // waits for the write that no holder waits for
  expect(await locked.isIntact()).toBe(true);
  expect(await killed.isIntact()).toBe(true);
  expect(await lockless.isIntact()).toBe(false);
  await insist('vm stop killed --force');
  await rig.untilHealthy();
});

test('a guest runs on after a restart of the server, and after a short outage', async () => {
  await nas.sh('rpc.nfsd 0; rpc.nfsd --grace-time 60 4');
  await locked.untilWrites(2);
  expect((await h1.run('qemu-io -f raw -c flush /mnt/v4/locked')).out).toContain('Failed to get');

  // With the cable, the release of the paused guest's lock comes back too, and h1 might restart the VM before h2 resumes it.
  await Promise.all([h1.pullCable(), h2.pullCable()]);
  await until('the guard has stopped the guest', () =>
    h2.sh(`grep 'T (stopped)' /proc/${pidOf('locked')}/status`),
  );
  await h2.plugCable();
  await locked.untilWrites(2);
  await rig.untilProtected('locked');
  await locked.untilWrites(2);
  await h1.plugCable();
  await rig.untilHealthy();
  await rig.untilProtected('locked');
  expect([await locked.boots(), (await show('locked')).host]).toEqual([2, 'h2']);
});

test('a host that has lost the cluster but not the server gives the lock up', async () => {
  await h2.sh(routes('add', 1));
  console.log(`With the lock given up, the failover took ${await untilRunsOn('locked', h1)} s.`);
  await locked.untilWrites(3);
  await h2.sh(routes('delete', 1));
  await untilNoRequestIsLeft(h2);
  expect(await locked.isIntact()).toBe(true);
  await insist('vm stop locked --force');
  await rig.untilHealthy();
});

test('on NFS 3 a VM waits for the word that its host is off, and then starts beside its stale lock', async () => {
  const disk = await start('old', h1, 'v3');
  await rig.untilProtected('old');
  const isLocked = () => nas.succeeds('grep ":$(stat -c %i /data/v3/old) 100 101" /proc/locks');
  await h1.sh(routes('add', 2));
  await until('the paused guest has no lock', async () => !(await isLocked()));
  await h1.sh(routes('delete', 2));
  await disk.untilWrites(1);
  expect(await isLocked()).toBe(true);
  await rig.untilHealthy();

  await h1.cutPower();
  const why = await until('the VM waits for a proof', async () => {
    const { out } = await rig.witness.run('holdfast vm why old');
    return out.includes('waits for a proof') && out;
  });
  expect(why).toContain('holdfast host confirm-off h1');
  expect(await disk.boots()).toBe(1);

  await insist('host confirm-off h1 --yes');
  console.log(`After the admin's word, the restart took ${await untilRunsOn('old', h2)} s.`);
  await disk.untilWrites(2);
  await insist('vm stop old --force');
  expect(await isLocked()).toBe(true);
  await insist('vm start old');
  await disk.untilWrites(3);
  expect(await disk.isIntact()).toBe(true);
});
