// The runner's assertions, tripped by parts that give wrong answers about one VM.

import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { epoch, hostId, type VmId } from '../../../../src/model/ids.ts';
import { Admission } from '../../../../src/runner/start/admission.ts';
import { Starter } from '../../../../src/runner/start/start.ts';
import { LeaseHolder } from '../../../../src/storage/lock/holder.ts';
import { VmViews } from '../../../../src/storage/objects/vm-views.ts';
import { Cluster } from '../../../support/cluster.ts';

const { heldEpoch, deadline } = LeaseHolder.prototype;
const on = hostId('host-1');
let cluster: Cluster;
let web: VmId;

const start = (name: string) => cluster.wait(cluster.machine(on).manager.startVm(name, { on }));

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 3 });
  for (const name of ['web', 'db'])
    await cluster.makeWeb({ name, disks: [{ sizeBytes: 2 ** 20 }] });
  web = cluster.machine(on).manager.vm('web').id;
  await start('db');
});

afterEach(() => vi.restoreAllMocks());

function forgetLock(): void {
  vi.spyOn(LeaseHolder.prototype, 'heldEpoch').mockImplementation(function (this: LeaseHolder, vm) {
    return vm === web ? null : heldEpoch.call(this, vm);
  });
}

function shrinkLease(): void {
  let calls = 0;
  vi.spyOn(LeaseHolder.prototype, 'deadline').mockImplementation(function (this: LeaseHolder, vm) {
    const deadlineMs = deadline.call(this, vm);
    return vm === web && deadlineMs !== null ? deadlineMs - calls++ : deadlineMs;
  });
}

function showNewerLock(): void {
  const { vm } = VmViews.prototype;
  vi.spyOn(VmViews.prototype, 'vm').mockImplementation(function (this: VmViews, record) {
    const view = vm.call(this, record);
    return view.vm === web ? { ...view, lock: { ...view.lock, epoch: epoch(99) } } : view;
  });
}

/** The simulation has failed, and the other VM has not noticed. */
async function expectContained(text: string): Promise<void> {
  vi.restoreAllMocks();
  expect(() => cluster.assertSafe()).toThrow(`VM web: assertion failed: ${text}`);
  cluster.allowViolation('no-unexpected-error');
  await cluster.run(10_000);
  expect([cluster.running('db'), cluster.boots('db')]).toEqual([[on], 1]);
}

it.each([
  ['this host does not hold its lock', forgetLock],
  ['its guest would outlast its lease', shrinkLease],
  ['its epoch goes back', showNewerLock],
])('a VM does not start if %s', async (text, plantBug) => {
  plantBug();
  await expect(start('web')).rejects.toThrow(text);
  await expectContained(text);
  expect(cluster.boots('web')).toBe(0);
  await start('web');
});

it('a second start on the same host leaves the first guest alone', async () => {
  const admit = vi.spyOn(Admission.prototype, 'admit');
  const starts = vi.spyOn(Starter.prototype, 'start');
  await start('web');
  admit.mockReturnValue(admit.mock.results[0]?.value);
  const starter = starts.mock.contexts[0] as Starter;
  await expect(starter.start(web, { byHa: false })).rejects.toThrow('a second time');
  await expectContained('it is started a second time');
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([[on], 1]);
});

it('a paused guest is killed instead of resumed, and HA restarts its VM', async () => {
  await start('web');
  await cluster.run(3000);
  const guest = cluster.machine(on).guest('web');
  const others = cluster.machines.slice(1);
  for (const machine of others) machine.killDaemon();
  await cluster.until(() => guest.state === 'paused', 10_000);
  forgetLock();
  // The host fences the guest, while the checker knows that its lock is valid.
  cluster.allowViolation('spares-healthy-guests');
  for (const machine of others) await machine.boot();
  await cluster.until(() => guest.state !== 'paused', 20_000);
  expect(guest.state).toBe('exited');
  await expectContained('this host does not hold its lock');
  expect(cluster.running('web')).toHaveLength(1);
});
