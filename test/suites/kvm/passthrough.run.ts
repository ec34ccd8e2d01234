// A VM with a passed PCI device and a passed USB device, behind an emulated IOMMU. The two hosts share one machine, and each
// has devices of its own in the pools. The steps build on each other.

import { afterAll, afterEach, expect, it } from 'vitest';
import { KvmMachine } from './kvm-machine.ts';
import { addresses, type Host, PassableDevices } from './passable-devices.ts';

const machine = new KvmMachine();
const devices = new PassableDevices();
const { api } = machine;
const runDirs = { h1: '/run/holdfast', h2: '/run/holdfast-h2' };
/** Where h1's stick is once it has been pulled. */
const otherPort = '2-3';
let vm = '';

const listOf = (host: Host) => api.call('GET /v1/hosts/:host/passthrough-devices', { host });
const deviceAt = async (host: Host, address: string) =>
  (await listOf(host)).find((one) => one.address === address);
const addToPool = (pool: string, host: Host, address: string) =>
  api.call('POST /v1/device-pools/:pool/devices', { pool, body: { host, address } });
const guestPid = (): Promise<string> => machine.sh('pgrep -x holdfast:web');
const changeUsb = (usb: string[]) => api.call('PATCH /v1/vms/:vm', { vm, body: { usb } });

/** Waits until the guest's latest report on this host has these labels, and returns its boot id. */
function reported(host: Host, usb = `usb-${host}`): Promise<string> {
  return machine.until(`the guest on ${host} has its drive and the stick "${usb}"`, async () => {
    const last = await machine.sh(`grep -a '^boot=' ${runDirs[host]}/${vm}/serial.log | tail -n 1`);
    return new RegExp(`^boot=(\\S+) pci=pci-${host} usb=${usb}$`).exec(last)?.[1] ?? false;
  });
}

/** The guest must have read both devices of this host, and written to them. */
async function usesDevicesOf(host: Host): Promise<string> {
  const boot = await reported(host);
  expect(devices.marks(host)).toEqual([boot, boot]);
  return boot;
}

function untilProtectedOn(host: Host): Promise<boolean> {
  return machine.until(`the VM is protected on ${host}, and both hosts offer a card`, async () => {
    const [web, hosts] = [await api.vm('web'), await api.hosts()];
    const isReady = ({ state, storage, capabilities }: (typeof hosts)[number]) =>
      ['master', 'connectedToMaster'].includes(state) &&
      storage === 'reachable' &&
      capabilities?.poolDevices?.['drives'] === 1;
    return (
      web.host === host &&
      web.protection.status === 'protected' &&
      web.redundancy.tolerates === 1 &&
      hosts.slice(0, 2).every(isReady)
    );
  });
}

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const logs = await machine.run(`journalctl --lines 80 --output cat; tail /run/holdfast*/*/*.log`);
  console.error(`${machine.console().slice(-1500)}\n${logs.out}`);
});
afterAll(async () => {
  await machine.remove();
  devices.remove();
});

it('boots two hosts with an IOMMU, which list their devices', async () => {
  machine.passable = devices.create();
  await machine.install('devices');
  await machine.boot();
  await machine.until('the hosts are connected', async () =>
    (await api.hosts()).every(
      ({ name, state, storage, capabilities }) =>
        ['master', 'connectedToMaster'].includes(state) &&
        storage === 'reachable' &&
        (name === 'h3' || Boolean(capabilities?.machineTypes.length)),
    ),
  );
  expect(await deviceAt('h1', addresses.h1.pci)).toMatchObject({
    name: expect.stringContaining('NVM Express'),
    class: 'storage',
    driver: 'nvme',
    reachesOutside: true,
    obstacle: null,
  });
  expect(await deviceAt('h2', addresses.h2.usb)).toMatchObject({ serial: 'h2', obstacle: null });
});

it("refuses the host's root controller, its network card, and a drive that is mounted out of sight", async () => {
  for (const [name, bus] of [
    ['drives', 'pci'],
    ['sticks', 'usb'],
  ] as const)
    await api.call('POST /v1/device-pools', { body: { name, bus } });
  const controllerOf = (path: string) => machine.sh(`basename $(realpath ${path}/device/..)`);
  const [root, card] = [
    await controllerOf('/sys/block/vda'),
    await controllerOf('/sys/class/net/eth0'),
  ];
  await expect(addToPool('drives', 'h1', root)).rejects.toThrow('vda is mounted at /');
  await expect(addToPool('drives', 'h1', card)).rejects.toThrow('eth0 is up');

  // The file system begins after the label, and no process has the drive open.
  const drive = await machine.sh(
    `ls /sys/bus/pci/devices/${addresses.h1.pci}/nvme/*/ | grep ^nvme`,
  );
  await machine.sh(`head -c 512 /dev/${drive} >label; mke2fs -qF /dev/${drive}; dd if=label of=/dev/${drive}
    systemd-run --unit=hidden --property=PrivateMounts=yes sh -c 'mount /dev/${drive} /mnt; exec sleep inf'`);
  const isKept = async () =>
    (await deviceAt('h1', addresses.h1.pci))?.obstacle?.detail.includes('is claimed') === true;
  await machine.until('the drive is kept', isKept);
  await machine.sh('systemctl stop hidden');
  await machine.until(
    'the drive is free',
    async () => (await deviceAt('h1', addresses.h1.pci))?.obstacle === null,
  );
});

it('starts a jailed guest that uses both devices of its host', async () => {
  for (const host of ['h1', 'h2'] as const) {
    await addToPool('drives', host, addresses[host].pci);
    await addToPool('sticks', host, addresses[host].usb);
  }
  const body = {
    name: 'web',
    boot: 'devices',
    memoryBytes: 192 * 2 ** 20,
    disks: [{ sizeBytes: 8 * 2 ** 20 }],
    pci: ['drives'],
    usb: ['sticks'],
  };
  vm = (await machine.createVm({ body })).id;
  await machine.until('the guest has started', async () => {
    if ((await api.vm('web')).host === 'h1') return true;
    return api.call('POST /v1/vms/:vm/start', { vm, body: { on: 'h1' } });
  });
  await usesDevicesOf('h1');

  const pid = await guestPid();
  const { iommuGroup, usedBy, driver } = (await deviceAt('h1', addresses.h1.pci)) ?? {};
  expect([usedBy?.name, driver]).toEqual(['web', 'vfio-pci']);
  expect(await machine.sh(`cat /proc/${pid}/status`)).toMatch(/^Uid:(\s+[1-9]\d*){4}$/m);
  expect(
    await machine.sh(`cd /proc/${pid}/root; echo dev/* dev/vfio/* sys/bus/pci/devices/*`),
  ).toBe(
    `dev/kvm dev/null dev/urandom dev/vfio dev/vfio/${iommuGroup} dev/vfio/vfio sys/bus/pci/devices/${addresses.h1.pci}`,
  );
  expect((await deviceAt('h2', addresses.h1.pci))?.obstacle?.kind).toBe('in-use');
});

it('gives the guest its USB device back after it was pulled, at another port', async () => {
  const boot = await reported('h1');
  await devices.pull('h1');
  await reported('h1', '');
  await devices.plugIn('h1', 3);
  expect(await reported('h1')).toBe(boot);
});

it('unplugs and plugs the USB device with the definition, and keeps it from the host meanwhile', async () => {
  const boot = await reported('h1');
  await changeUsb([]);
  await reported('h1', '');
  expect(await deviceAt('h1', otherPort)).toMatchObject({
    usedBy: null,
    driver: null,
    obstacle: null,
  });
  await changeUsb(['sticks']);
  expect(await reported('h1')).toBe(boot);
});

it('has killed the guest of a frozen daemon before the VM starts on the other host', async () => {
  await untilProtectedOn('h1');
  const [before, pid] = [await reported('h1'), await guestPid()];
  const signal = (name: string) =>
    machine.sh(`systemctl kill --kill-whom=main --signal=${name} holdfast`);
  await machine.sh(
    `systemd-run sh -c 'while [ -e /proc/${pid} ]; do sleep 1; done; cat /proc/uptime >/run/gone'`,
  );
  await signal('STOP');
  await machine.sh(`rm ${runDirs.h1}/keeper.sock`); // the keeper exits, and does not kill the daemon
  expect(await usesDevicesOf('h2')).not.toBe(before);

  const goneAtSeconds = Number.parseFloat(await machine.sh('cat /run/gone'));
  const startedAtTicks = Number(
    await machine.sh(`cut -d ' ' -f 22 /proc/${await guestPid()}/stat`),
  );
  expect(goneAtSeconds).toBeLessThan(startedAtTicks / 100);
  await signal('CONT');
  await untilProtectedOn('h2');
});

it("uses the other host's devices when its host dies", async () => {
  const before = await reported('h2');
  await machine.sh(`: >${runDirs.h1}/${vm}/serial.log
    echo 1 >/sys/fs/cgroup/system.slice/holdfast-h2.service/cgroup.kill
    systemctl stop holdfast-h2`);
  expect(await usesDevicesOf('h1')).not.toBe(before);
  expect(await api.vm('web')).toMatchObject({ host: 'h1', restart: { host: 'h2' } });
});

it('gives the devices back to the host when they leave their pools', async () => {
  const serial = 'h1';
  const drivers = async () => [
    (await deviceAt('h1', addresses.h1.pci))?.driver,
    (await deviceAt('h1', otherPort))?.driver,
  ];
  await api.call('POST /v1/vms/:vm/stop', { vm, body: { force: true } });
  expect(await drivers()).toEqual(['vfio-pci', null]);
  for (const [pool, address] of [
    ['drives', addresses.h1.pci],
    ['sticks', serial],
  ] as const)
    await api.call('DELETE /v1/device-pools/:pool/devices/:host/:address', {
      pool,
      host: 'h1',
      address,
    });
  await machine.until(
    'the host has them',
    async () => (await drivers()).join() === 'nvme,usb-storage',
  );
});
