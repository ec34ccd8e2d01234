// How starts and running guests get the devices of pools, and when the host gets them back.

import { describe, expect, test } from 'vitest';
import { vmId } from '../../../../src/model/ids.ts';
import type { PoolMember } from '../../../../src/model/passthrough/host-device.ts';
import { Mutex } from '../../../../src/model/primitives/mutex.ts';
import type { GuestEvent } from '../../../../src/ports/guests.ts';
import type { Assignment } from '../../../../src/qemu/machine-launch.ts';
import { HostPassthrough } from '../../../../src/qemu/passthrough/host-passthrough.ts';
import { firstAssignments, LiveUsb } from '../../../../src/qemu/passthrough/live-usb.ts';
import { launchOf, log, clock as realClock } from '../../../support/guests.ts';
import { compileGuard, tempFolder, until } from '../support.ts';
import { FakeSystem, pciMember, usbMember } from './fake-system.ts';

const guardPath = compileGuard();
const [first, second] = ['0000:01:00.0', '0000:02:00.0'];

/** Periodic work runs only when the test calls `tick`. */
function hostOf(system: FakeSystem, members: PoolMember[], runDir = tempFolder()) {
  const guests = new Map<string, readonly Assignment[]>();
  const due: (() => void)[] = [];
  let skippedMs = 0;
  const clock = {
    ...realClock,
    after: (ms: number, callback: () => void) => realClock.after(ms, callback),
    now: () => realClock.now() + skippedMs,
    tick: (_ms: number, callback: () => void) => (due.push(callback), { cancel() {} }),
  };
  const options = { host: 'h1', runDir, guardPath, clock, log, systemRoot: system.root };
  const passthrough = new HostPassthrough(options, () =>
    [...guests].map(([vm, assignments]) => ({ vm: vmId(vm), assignments })),
  );
  passthrough.setMembers(members);
  async function start(name: string, pci: string[], usb: string[] = []) {
    const launch = launchOf(null, { vm: vmId(name), name, settings: { pci }, usb });
    try {
      guests.set(name, await passthrough.allocate(launch, firstAssignments(launch)));
    } finally {
      passthrough.started(launch.vm);
    }
    return guests.get(name)?.map(({ claim }) => claim?.address ?? null);
  }
  /** Runs what is due, and waits until each has come round again. */
  async function tick(ms = 0): Promise<void> {
    skippedMs += ms;
    const callbacks = due.splice(0);
    for (const callback of callbacks) callback();
    await until(() => due.length >= callbacks.length);
  }
  return { passthrough, guests, start, tick, clock, runDir };
}

function twoCards() {
  const system = new FakeSystem();
  const paths = [first, second].map((address) => system.pci(address, { kind: 'nvme' }));
  return { system, paths, ...hostOf(system, [pciMember(first), pciMember(second)]) };
}

test('simultaneous starts get different devices, which are reset', async () => {
  const { system, paths, start, passthrough, guests } = twoCards();
  const results = await Promise.allSettled(['a', 'b', 'c'].map((vm) => start(vm, ['cards'])));
  expect(results).toMatchObject([
    { value: [first] },
    { value: [second] },
    { reason: { code: 'no-capacity', reason: 'h1 has no free PCI device in pool cards' } },
  ]);
  expect(paths.map((path) => system.read(`${path}/reset`))).toEqual(['1', '1']);
  expect((await passthrough.list()).map(({ usedBy }) => usedBy)).toEqual(['a', 'b']);
  guests.delete('a');
  expect(await start('c', ['cards'])).toEqual([first]);
});

test('a card whose only reset is that of its bus is left to VFIO, unless it is alone there', async () => {
  const system = new FakeSystem();
  const files = { reset_method: 'bus\n' };
  const paths = [
    system.pci('0000:05:00.0', { kind: 'vga', files }),
    system.pci('0000:05:00.1', { kind: 'audio', files }),
    system.pci('0000:06:00.0', { kind: 'nvme', files }),
  ];
  const { start } = hostOf(
    system,
    ['0000:05:00.0', '0000:06:00.0'].map((it) => pciMember(it)),
  );
  expect(await start('a', ['cards', 'cards'])).toEqual(['0000:05:00.0', '0000:06:00.0']);
  expect(paths.map((path) => system.read(`${path}/reset`))).toEqual(['', '', '1']);
});

test('required requests come first, and only they count in the offer', async () => {
  const { start, passthrough } = twoCards();
  expect(await start('a', ['cards:optional', 'cards:optional', 'cards'])).toEqual([
    second,
    null,
    first,
  ]);
  expect(passthrough.counts()).toEqual({ cards: 1 });
  passthrough.setMembers([]);
  expect(passthrough.counts()).toEqual({ cards: 1 });
});

test('each start checks the ids and the use by the host again', async () => {
  const { system, paths, start, passthrough } = twoCards();
  await passthrough.refresh();
  expect(passthrough.counts()).toEqual({ cards: 2 });
  system.pci(first, { kind: 'nvme', ids: '144D:A808' });
  system.mount(system.drive(paths[1] as string, 'nvme0n1'), '/srv');
  await expect(start('a', ['cards'])).rejects.toThrow('its address now has 144d:a808');
  expect(passthrough.counts()).toEqual({ cards: 0 });
  expect(paths.map((path) => system.read(`${path}/reset`))).toEqual(['', '']);
});

test('a device that cannot be bound is passed over, and not offered for a while', async () => {
  const { system, paths, start, passthrough, tick } = twoCards();
  system.pci(first, { kind: 'nvme', driver: 'nvme' });
  expect(await start('a', ['cards', 'cards:optional'])).toEqual([second, null]);
  expect(system.read(`${paths[0]}/driver_override`)).toBe('vfio-pci');
  expect(system.read('/sys/bus/pci/drivers/nvme/unbind')).toBe(first);
  expect(passthrough.counts()).toEqual({ cards: 1 });
  await tick(61_000);
  expect(passthrough.counts()).toEqual({ cards: 2 });
  await expect(start('b', ['cards'])).rejects.toMatchObject({ code: 'path-unusable' });
});

test('the offer without a guest has those of its devices that are still members', async () => {
  const { start, passthrough } = twoCards();
  await start('a', ['cards', 'cards:optional']);
  expect(await passthrough.countsWithout(vmId('a'))).toEqual({ cards: 2 });
  passthrough.setMembers([pciMember(second, 'others')]);
  expect(await passthrough.countsWithout(vmId('a'))).toEqual({ others: 1 });
});

test('a scan that fails stops only a VM that requires a device', async () => {
  const { system, paths, start } = twoCards();
  system.remove(`${paths[1]}/uevent`);
  system.write(`${paths[1]}/uevent/unreadable`, '');
  expect(await start('a', ['cards:optional'])).toEqual([null]);
  await expect(start('b', ['cards:optional', 'cards'])).rejects.toThrow('cannot be read');
});

test('a new member is not free until a scan has examined it', async () => {
  const system = new FakeSystem();
  for (const port of ['1-1', '1-2']) system.usb(port);
  const { passthrough } = hostOf(system, [usbMember('1-1')]);
  await passthrough.refresh();
  passthrough.setMembers([usbMember('1-1'), usbMember('1-2')]);
  expect(passthrough.counts()).toEqual({ dongles: 1 });
  await passthrough.refresh();
  expect(passthrough.counts()).toEqual({ dongles: 2 });
});

test('a later daemon gives a device back once it is in no pool, unless the admin had bound it', async () => {
  const { system, paths, start, runDir } = twoCards();
  system.pci(first, { kind: 'nvme', driver: 'nvme' });
  await start('a', ['cards']);
  system.link(`${paths[0]}/driver`, '/sys/bus/pci/drivers/vfio-pci');
  const unbound = () => system.read('/sys/bus/pci/drivers/vfio-pci/unbind');

  const later = hostOf(system, [pciMember(first)], runDir);
  later.passthrough.adopted();
  await until(() => later.passthrough.counts()?.['cards'] === 1);
  await later.start('b', ['cards']);
  later.passthrough.setMembers([]);
  await later.passthrough.refresh();
  await later.tick();
  expect(unbound()).toBe('');

  later.guests.clear();
  later.passthrough.setMembers([]);
  await until(() => unbound() !== '');
  expect(unbound()).toBe(first);
  expect(paths.map((path) => system.read(`${path}/driver_override`))).toEqual(['\n', '(null)\n']);
});

describe('a running guest', () => {
  /** `true` stands in for the guard, which would pass a descriptor, and a set for QEMU's devices. */
  function guestOf(host: ReturnType<typeof hostOf>, vm: string, inQemu = new Set<string>()) {
    const told: string[] = [];
    const execute = async (command: string, { id }: { id: string } = { id: '' }) => {
      if (command === 'device_add') inQemu.add(id);
      if (command === 'device_del') inQemu.delete(id);
      return command === 'qom-list' ? [...inQemu].map((name) => ({ name })) : [];
    };
    const options = {
      ...host,
      vm,
      log,
      guardPath: 'true',
      files: { screenSocket: '' },
      isRunning: () => state.isRunning,
      isMigrating: () => false,
      qmp: () => ({ execute }),
      record: () => ({ vm, passed: host.guests.get(vm) ?? [] }),
      save: async ({ passed }: { passed: Assignment[] }) => void host.guests.set(vm, passed),
      emit: (event: Extract<GuestEvent, { type: 'usb' }>) =>
        told.push(`${event.change} ${event.address}`),
    };
    const state = { isRunning: true };
    return { usb: new LiveUsb(options as never, new Mutex()), told, inQemu, state };
  }

  test('follows its definition, up to the ports that it has', async () => {
    const system = new FakeSystem();
    system.usb('1-1');
    const host = hostOf(system, [usbMember('1-1')]);
    const { usb, told, inQemu } = guestOf(host, 'a');
    expect(await usb.set(['dongles:optional', 'dongles'])).toEqual([]);
    expect(await guestOf(host, 'b').usb.set(['dongles'])).toEqual(['dongles']);
    expect(await usb.set(['dongles'])).toEqual([]);
    expect([...inQemu]).toEqual(['usb-host2']);
    await expect(usb.set(Array(4).fill('dongles'))).rejects.toThrow('no free USB port');
    await usb.set([]);
    expect(told).toEqual(['attached 1-1', 'detached 1-1']);
    expect([...inQemu]).toEqual([]);
  });

  test('gets its own device back at another port, and no other meanwhile', async () => {
    const system = new FakeSystem();
    system.usb('1-1', { serial: 'own' });
    system.usb('1-2', { serial: 'spare' });
    const host = hostOf(system, [usbMember('1-1', 'own'), usbMember('1-2', 'spare')]);
    const { usb, told } = guestOf(host, 'a');
    await usb.set(['dongles']);
    system.pull('1-1');
    await host.passthrough.refresh();
    await host.tick();
    await host.tick();
    expect(told).toEqual(['attached 1-1', 'pulled 1-1']);
    system.usb('1-3', { serial: 'own' });
    expect(await host.start('b', [], ['dongles', 'dongles:optional'])).toEqual(['1-2', null]);
    await host.tick();
    expect(told.slice(2)).toEqual(['attached 1-3']);
  });

  test('does not take a device of another pool that has the same serial number', async () => {
    const system = new FakeSystem();
    for (const port of ['1-1', '1-2']) system.usb(port, { serial: '0001' });
    const host = hostOf(system, [usbMember('1-1', '0001'), usbMember('1-2', '0001', 'theirs')]);
    const { usb, told } = guestOf(host, 'a');
    await usb.set(['dongles']);
    system.pull('1-1');
    await host.passthrough.refresh();
    await host.tick();
    expect(told).toEqual(['attached 1-1', 'pulled 1-1']);
    expect(host.passthrough.counts()).toEqual({ dongles: 1, theirs: 1 });
  });

  test('gets a device back that was pulled and plugged in while no daemon ran', async () => {
    const system = new FakeSystem();
    system.usb('1-1');
    const host = hostOf(system, [usbMember('1-1')]);
    const before = guestOf(host, 'a');
    await before.usb.set(['dongles']);
    before.state.isRunning = false;
    system.usb('1-1');
    const later = hostOf(system, [usbMember('1-1')]);
    later.guests.set('a', JSON.parse(JSON.stringify(host.guests.get('a'))));
    const { usb, told } = guestOf(later, 'a', before.inQemu);
    await usb.reconcile();
    await later.passthrough.refresh();
    await later.tick();
    expect(told).toEqual(['pulled 1-1', 'attached 1-1']);
  });

  test('leaves a device that has just become free to a VM that needs it', async () => {
    const system = new FakeSystem();
    system.usb('1-1');
    const host = hostOf(system, [usbMember('1-1')]);
    await host.start('a', [], ['dongles']);
    const { usb, told } = guestOf(host, 'b');
    await usb.set(['dongles:optional']);
    host.guests.delete('a');
    await host.passthrough.refresh();
    await host.tick();
    expect(told).toEqual([]);
    await host.tick(30_000);
    expect(told).toEqual(['attached 1-1']);
  });
});

test('an optional request leaves the devices that are reserved for a VM which has none yet', async () => {
  const system = new FakeSystem();
  for (const address of [first, second]) system.pci(address, { kind: 'vga' });
  system.usb('1-1');
  const members = [pciMember(first), pciMember(second), usbMember('1-1')];
  const { passthrough, start, tick } = hostOf(system, members);
  const launch = launchOf(null, {
    vm: vmId('wishes'),
    settings: { pci: ['cards:optional', 'cards:optional'] },
    usb: ['dongles:optional'],
    reservations: [{ vm: vmId('needs'), devices: { cards: 1, dongles: 1 } }],
  });
  const allocated = async () => {
    const assignments = await passthrough.allocate(launch, firstAssignments(launch));
    passthrough.started(launch.vm);
    return assignments.map(({ claim }) => claim?.address ?? null);
  };
  expect(await allocated()).toEqual([first, null, null]);
  const later = () => passthrough.replacementFor(launch.vm, firstAssignments(launch)[2], false);
  await tick(60_000);
  expect(later()).toBeNull();
  await tick(900_000);
  expect(later()).toMatchObject({ address: '1-1' });
  await start('needs', ['cards']);
  expect(await allocated()).toEqual([second, null, '1-1']);
});
