// The life of one VM on KVM, with the packaged daemon under systemd. install.sh describes the three hosts, which share
// one machine. The steps build on each other.

import { afterAll, afterEach, expect, it } from 'vitest';
import type { CreatedBackupReply } from '../../../src/schema/backup/create.ts';
import { KvmMachine } from './kvm-machine.ts';

const MiB = 2 ** 20;
const address = '192.0.2.10';
const repository = '/mnt/backups';
const machine = new KvmMachine();
const { api } = machine;

/** See guest/http.c. */
interface Answer {
  readonly counter: number;
  readonly counterAtBoot: number;
  readonly intact: boolean;
  readonly boot: string;
}

interface Tap {
  readonly ifname: string;
  readonly linkinfo: { readonly info_data: { readonly numqueues: number } };
  readonly stats64: { readonly rx: { readonly packets: number } };
}

/** Waits until the guest says over VLAN 20 that it has flushed a higher number. */
function answer(above = 0): Promise<Answer> {
  return machine.until(`the guest has counted past ${above}`, async () => {
    const said = JSON.parse(await machine.sh(`curl -sS --max-time 20 http://${address}`)) as Answer;
    return said.counter > above && said;
  });
}

const guestPid = (): Promise<string> => machine.sh('pgrep -x holdfast:web');
const guestStatus = async (): Promise<string> => machine.sh(`cat /proc/${await guestPid()}/status`);
const taps = async (): Promise<Tap[]> =>
  (JSON.parse(await machine.sh('ip -json -details -stats link show type tun')) as Tap[]).filter(
    ({ ifname }) => !ifname.startsWith('hfprobe'),
  );
/** The queues that the guest's driver has enabled, for each card. */
const queues = async (): Promise<number[]> =>
  (await taps()).map((tap) => tap.linkinfo.info_data.numqueues);
const framesSent = async (): Promise<number> =>
  (await taps()).reduce((sum, tap) => sum + tap.stats64.rx.packets, 0);

/** How often each worker of vhost-net has run. */
async function vhostWakeups(): Promise<number[]> {
  const counts = await machine.sh(
    `for pid in $(pgrep ^vhost-); do grep ^voluntary /proc/$pid/status; done`,
  );
  return counts.match(/\d+/g)?.map(Number) ?? [];
}

function untilSafeOn(host: string): Promise<boolean> {
  return machine.until(`the VM runs on ${host}, protected and with all replicas`, async () => {
    const vm = await api.vm('web');
    return (
      vm.host === host && vm.protection.status === 'protected' && vm.redundancy.tolerates === 1
    );
  });
}

async function resultOf(id: string): Promise<unknown> {
  const ended = await machine.until('the task has ended', async () => {
    const task = await api.call('GET /v1/tasks/:id', { id });
    return task.endedAt !== null && task;
  });
  if (ended.state !== 'succeeded') throw new Error(`${ended.title}: ${ended.error?.message}`);
  return ended.result;
}

/** Tries again if the emulated machine was too slow for the daemon's limit on a start of QEMU. */
function patiently<T>(start: () => Promise<T>, attemptsLeft = 4): Promise<T> {
  return start().catch((error: Error) => {
    const wasSlow = machine.isEmulated && error.message.includes('QEMU did not respond within');
    if (!wasSlow || attemptsLeft === 1) throw error;
    console.log(`Trying again: ${error.message}`);
    return patiently(start, attemptsLeft - 1);
  });
}

/** The guest must continue: the same boot, and further writes. */
async function migrate(to: string): Promise<void> {
  const { boot } = await answer();
  await patiently(async () => {
    for (const { id } of await api.call('POST /v1/vms/:vm/migrate', { vm: 'web', body: { to } }))
      await resultOf(id);
  });
  await untilSafeOn(to);
  expect(await answer((await answer()).counter)).toMatchObject({ boot });
}

/** Runs a command whose last argument is the second disk of a VM that is off. */
async function withDataDisk(vm: string, command: string): Promise<string> {
  const finish = new AbortController();
  let output = Promise.resolve('');
  const onServing = (): void => {
    output = machine.sh(`${command} 'nbd+unix:///disk1?socket=/run/disk.sock'`);
    void Promise.allSettled([output]).then(() => finish.abort());
  };
  const options = { signal: finish.signal, onServing };
  expect(
    await api.serveDisk({ vm, disk: 'disk1' }, { socket: '/run/disk.sock' }, options),
  ).toBeNull();
  return output;
}

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const logs = await machine.run(
    `journalctl --output cat | grep -v '^error: connect to' | tail -n 80; tail /run/holdfast*/*/*.log`,
  );
  console.error(`${machine.console().slice(-1500)}\n${logs.out}`);
});
afterAll(() => machine.remove());

it('boots three hosts that use KVM', async () => {
  await machine.install();
  console.log(`The machine ${machine.isEmulated ? 'is emulated' : 'runs on nested KVM'}.`);
  await machine.boot();
  const hosts = await machine.until('the hosts are connected', async () => {
    const all = await api.hosts();
    const isReady = ({ name, state, storage, capabilities }: (typeof all)[number]) =>
      ['master', 'connectedToMaster'].includes(state) &&
      storage === 'reachable' &&
      (name === 'h3' || Boolean(capabilities?.machineTypes.length));
    return all.every(isReady) && all;
  });
  const capabilities = { accelerator: 'kvm', vlanBridges: ['br0'] };
  expect(hosts).toMatchObject([{ capabilities }, { capabilities }, { name: 'h3' }]);
});

it('starts a jailed guest with the default hardware, which answers on its VLAN', async () => {
  const { spec } = await machine.createVm({
    body: {
      name: 'web',
      cpus: 2,
      memoryBytes: 128 * MiB,
      disks: [{ sizeBytes: 8 * MiB }, { sizeBytes: 16 * MiB }],
      nics: [{ bridge: 'br0', vlan: 20 }],
      cloudInit: { ip: { nic0: { address: `${address}/24` } } },
    },
  });
  console.log(`The guest's CPU model is ${spec.hardware?.cpuModel}.`);
  await machine.sh('head -c 16M /dev/urandom >data');
  await withDataDisk('web', 'qemu-img convert -n -f raw -O raw data');
  await patiently(() => api.call('POST /v1/vms/:vm/start', { vm: 'web', body: { on: 'h2' } }));
  expect(await answer()).toMatchObject({ counterAtBoot: 0, intact: true });

  const pid = await guestPid();
  expect(await machine.sh(`readlink /proc/${pid}/fd/*`)).toContain('kvm-vcpu:1');
  expect(await guestStatus()).toMatch(/^Uid:(\s+[1-9]\d*){4}$/m);
  expect(await machine.sh(`ls /proc/${pid}/root`)).not.toContain('var');
  expect(await queues()).toEqual([2]);
  expect(await vhostWakeups()).toEqual([]);
  await untilSafeOn('h2');
});

it('migrates it to a host with vhost-net', async () => {
  await migrate('h1');
  expect(await queues()).toEqual([2]);
  const before = await vhostWakeups();
  expect(before).toHaveLength(2);
  await answer();
  expect(await vhostWakeups()).not.toEqual(before);
});

it('hot-plugs and removes cards with their own queues and vhost-net', async () => {
  const untilQueues = (wanted: string) =>
    machine.until(
      `the cards have ${wanted} queues`,
      async () => (await queues()).join() === wanted,
    );
  const card = { bridge: 'br0', vlan: 30 };
  await api.call('PATCH /v1/vms/:vm', {
    vm: 'web',
    body: { nics: { nic1: card, nic2: { ...card, queues: 3 } } },
  });
  await untilQueues('2,2,2'); // Linux uses no more than it has CPUs
  expect(await vhostWakeups()).toHaveLength(7);
  await api.call('PATCH /v1/vms/:vm', { vm: 'web', body: { nics: { nic2: null } } });
  await untilQueues('2,2');
  expect(await vhostWakeups()).toHaveLength(4);
});

it('keeps the guest silent once its guard has stopped it', async () => {
  const { boot } = await answer();
  // All daemons hang, so the lease ends and nobody takes the VM.
  const signalDaemons = (signal: string) =>
    machine.sh(
      `systemctl kill --kill-whom=main --signal=${signal} holdfast holdfast-h2 holdfast-h3`,
    );
  await machine.sh(`systemd-run --unit=ping ping -q -i 0.1 ${address}`);
  await signalDaemons('STOP');
  await machine.sh('rm /run/holdfast*/keeper.sock'); // the keepers exit, and kill no daemon
  const whileRunning = await framesSent();
  await machine.until('the guard has stopped the guest', async () =>
    /^State:\s+T/m.test(await guestStatus()),
  );
  const [atStop, wakeups] = [await framesSent(), await vhostWakeups()];
  expect(atStop).toBeGreaterThan(whileRunning);

  expect((await machine.run(`ping -q -c 100 -i 0.1 -W 5 ${address}`)).out).toContain(' 0 received');
  // vhost-net has gone on delivering to the guest's memory.
  expect(await vhostWakeups()).not.toEqual(wakeups);
  expect(await framesSent()).toBe(atStop);

  await machine.sh('systemctl stop ping');
  await signalDaemons('CONT');
  expect(await answer((await answer()).counter)).toMatchObject({ boot });
  await untilSafeOn('h1');
});

it('backs the running guest up to NFS, and restores its data', async () => {
  await machine.sh(`systemctl start nfs-server
    mount -t nfs4 127.0.0.1:/srv/backups ${repository}`);
  const { counter } = await answer();
  const backup = (await resultOf(
    (
      await api.call('POST /v1/vms/:vm/backups', { vm: 'web', body: { repository } })
    ).id,
  )) as CreatedBackupReply;
  expect(backup.storedBytes).toBeGreaterThan(16 * MiB);
  await resultOf(
    (
      await api.call('POST /v1/backups/:backup/restore', {
        backup: backup.id,
        body: { repository, name: 'copy' },
      })
    ).id,
  );
  await machine.sh(`umount ${repository}`);
  expect(await withDataDisk('copy', 'qemu-img compare -f raw -F raw data')).toBe(
    'Images are identical.',
  );

  await api.call('PATCH /v1/vms/:vm', {
    vm: 'copy',
    body: { cpus: 1, nics: { nic0: null, nic1: null } },
  });
  const { id } = await patiently(() =>
    api.call('POST /v1/vms/:vm/start', { vm: 'copy', body: { on: 'h1' } }),
  );
  const reports = await machine.until('the copy has checked its disk', () =>
    machine.sh(`grep -B 9 -E 'verify (ok|bad)' /run/holdfast/${id}/serial.log`),
  );
  expect(reports).toContain('verify ok');
  expect(Number(/read (\d+)/.exec(reports)?.[1])).toBeGreaterThanOrEqual(counter);
  await api.call('POST /v1/vms/:vm/stop', { vm: 'copy' });
});

it('migrates it back to the host without vhost-net', async () => {
  await migrate('h2');
  expect(await queues()).toEqual([2, 2]);
  expect(await vhostWakeups()).toEqual([]);
});

it('restarts it with every flushed write when its host dies', async () => {
  const before = await answer();
  await machine.sh(`systemctl --no-reload disable holdfast-h2
    echo 1 >/sys/fs/cgroup/system.slice/holdfast-h2.service/cgroup.kill
    systemctl stop holdfast-h2`);
  const serial = await machine.sh(`cat /run/holdfast-h2/${(await api.vm('web')).id}/serial.log`);
  const flushed = Math.max(...(serial.match(/(?<=wrote )\d+/g) ?? []).map(Number));
  expect(flushed).toBeGreaterThanOrEqual(before.counter);

  const after = await answer(flushed);
  expect(after.boot).not.toBe(before.boot);
  expect(after.intact).toBe(true);
  expect(after.counterAtBoot).toBeGreaterThanOrEqual(flushed);
  expect(await api.vm('web')).toMatchObject({ host: 'h1', restart: { host: 'h2' } });
});

it('shuts the guest down when its host reboots, and starts it again', async () => {
  const before = await answer();
  expect.soft(await machine.reboot()).not.toMatch(/FAILED|Waiting for process/);
  const journal = await machine.sh(
    'journalctl --boot -1 --output cat --unit holdfast --unit holdfast-shutdown',
  );
  expect.soft(journal).toContain('its guests: 0 migrated, 1 shut down');
  expect.soft(journal).toContain('holdfast-shutdown.service: Deactivated successfully');

  const after = await answer(before.counter);
  expect(after.intact).toBe(true);
  expect(after.counterAtBoot).toBeGreaterThanOrEqual(before.counter);
  expect(await api.vm('copy')).toMatchObject({ host: null });
  await api.call('POST /v1/vms/:vm/stop', { vm: 'web' });
  expect(await withDataDisk('web', 'qemu-img compare -f raw -F raw data')).toBe(
    'Images are identical.',
  );
});
