// The driver's part of live migration, with process guests. test/machine/qemu/migration.test.ts has what depends on QEMU.

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { expect, test, vi } from 'vitest';
import { epoch } from '../../../src/model/ids.ts';
import { createProcessDriver } from '../../../src/process-guest/driver.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { beginMigration, migrate, twoHosts } from '../../support/guest-migration.ts';
import {
  clock,
  disk,
  events,
  expectNothingLeft,
  farMs,
  kernel,
  launchOf,
  lines,
  log,
  numbers,
  typed,
  untilItCounts,
} from '../../support/guests.ts';
import { patiently } from '../patience.ts';
import { compileGuard, compileProcessGuest, tempFolder, until } from '../qemu/support.ts';

const programs = { guardPath: compileGuard(), guestPath: compileProcessGuest() };
const bootImages = { counter: { kernel, append: 'holdfast.interval_ms=10' } };
const slow = { bandwidthBytesPerSecond: 64 * 1024 };

async function running(other = {}) {
  const [one, two] = await twoHosts((options) =>
    createProcessDriver({ clock, log, bootImages, ...programs, ...options }),
  );
  const launch = launchOf((await disk(tempFolder())).socket, other);
  const guest = await one.driver.start(launch);
  const seen = events(guest);
  await untilItCounts(seen);
  const begin = (limits = {}) => beginMigration(guest, one, two, launch, limits);
  return { one, two, launch, guest, seen, begin };
}

test('a guest counts on from its last number, under the new epoch, also for a later daemon', async () => {
  const { one, two, launch, guest, seen } = await running();
  const there = await migrate(guest, one, two, launch);
  await untilItCounts(there.seen);
  expect(lines(there.seen)[0]).toBe(`wrote ${numbers(seen).at(-1) + 1}`);
  expect(there.guest).toMatchObject({ epoch: 5, incoming: null });
  expect((await there.guest.usage()).residentBytes).toBeGreaterThan(0);
  await expectNothingLeft(one.runDir);

  await there.guest.detach();
  const [adopted] = await two.restart();
  expect(adopted).toMatchObject({ epoch: 5, state: 'running', wasMigrating: false });
  const back = await migrate(adopted, two, one, launch);
  await untilItCounts(back.seen);
  expect(lines(back.seen).filter((line) => !line.startsWith('wrote'))).toEqual([]);
});

test('activation replaces the deadline by an earlier one', async () => {
  const { guest, begin } = await running();
  const { arrived, incoming, transfer } = await begin();
  const seen = events(arrived);
  await expect(incoming.activate(epoch(5), clock.now() + farMs)).rejects.toThrow('no received');
  await transfer();
  await guest.kill();
  await incoming.activate(epoch(5), clock.now() + 500);
  await until(() => typed(seen, 'paused'));
});

test('a guest survives an activation whose launch record is written after its deadline', async () => {
  const { two, launch, guest, begin } = await running();
  const { arrived, incoming, transfer } = await begin();
  const seen = events(arrived);
  await transfer();
  await guest.kill();
  // A write to a FIFO waits for its reader. The deadline lies beyond the limit of other writes.
  const draft = `${runFiles(two.runDir, launch.vm).launch}.new`;
  execFileSync('mkfifo', [draft]);
  const activated = incoming.activate(epoch(5), clock.now() + 4000);
  await until(() => typed(seen, 'paused'));
  await readFile(draft);
  await activated;
  expect(numbers(seen)).toEqual([]);
  await arrived.resume(clock.now() + farMs);
  await untilItCounts(seen);
});

test('after an abort at any step the guest runs at its source, and can migrate again', async () => {
  const { seen, begin } = await running();
  for (const step of ['copying', 'converged', 'finished']) {
    const { arrived, incoming, outgoing, transfer } = await begin(step === 'copying' ? slow : {});
    if (step === 'copying') await until(async () => (await outgoing.progress()).sentBytes > 0);
    else await (step === 'converged' ? outgoing.converged() : transfer());
    await outgoing.abort();
    await untilItCounts(seen);
    await expect(outgoing.finish()).rejects.toMatchObject({ code: 'guest-failed' });
    if (step !== 'finished') await expect(incoming.received()).rejects.toThrow('cannot load');
    await arrived.kill();
  }
});

test('an abort does not lift a pause by the guard', async () => {
  const { guest, seen, begin } = await running();
  const { outgoing, transfer } = await begin();
  await transfer();
  await guest.pause();
  await outgoing.abort();
  expect(guest.state).toBe('paused');
  await guest.resume(clock.now() + farMs);
  await untilItCounts(seen);
});

test.each(['converged', 'finished'])(
  'a new daemon kills the incoming guest, and holds the source until its resume (%s)',
  async (step) => {
    const { one, two, guest, begin } = await running();
    const { arrived, outgoing, transfer } = await begin();
    await (step === 'converged' ? outgoing.converged() : transfer());
    await guest.detach();
    await arrived.detach();
    expect(await two.restart()).toEqual([]);
    // A starting daemon does not wait long for the removal of the files.
    await vi.waitFor(() => expectNothingLeft(two.runDir), patiently);
    const [adopted] = await one.restart();
    expect(adopted).toMatchObject({ state: 'paused', wasMigrating: true });
    const seen = events(adopted);
    await adopted.resume(clock.now() + farMs);
    await untilItCounts(seen);
  },
);

test('a broken stream fails both sides, and devices cannot change until the abort', async () => {
  const { two, guest, seen, begin } = await running({ absentDisks: ['disk1'] });
  const late = { name: 'disk1', socket: (await disk(tempFolder())).socket };
  const { incoming, outgoing } = await begin(slow);
  await expect(guest.attachDisk(late)).rejects.toMatchObject({ code: 'conflict' });
  await two.transport.stop();
  await expect(outgoing.converged()).rejects.toMatchObject({ code: 'guest-failed' });
  await expect(incoming.received()).rejects.toMatchObject({ code: 'guest-failed' });
  await outgoing.abort();
  await guest.attachDisk(late);
  await until(() => lines(seen).includes('disks disk0 disk1'));
});

test('a machine that cannot be reproduced is refused with the reason', async () => {
  const { one, two, launch, guest } = await running();
  const machine = await guest.machineState();
  const receive = (change, state = machine) =>
    two.driver.startIncoming({ ...launch, ...change }, { source: one.name, machine: state });
  await expect(receive({ disks: [] })).rejects.toThrow('its disk disk0 is not available');
  const ofKvm = { ...machine, started: { ...machine.started, accelerator: 'kvm' } };
  await expect(receive({}, ofKvm)).rejects.toThrow('it runs with kvm, and host-2 has process');
  await expectNothingLeft(two.runDir);
  await guest.expectRestart(true);
  await expect(guest.machineState()).rejects.toThrow('shutting down for a reboot');

  await guest.detach();
  const path = runFiles(one.runDir, launch.vm).launch;
  const { machine: _, ...older } = JSON.parse(readFileSync(path, 'utf8'));
  writeFileSync(path, JSON.stringify(older));
  const [adopted] = await one.restart();
  await expect(adopted.machineState()).rejects.toThrow(/until it is restarted: an older release/);
});
