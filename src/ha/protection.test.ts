import { beforeEach, expect, test } from 'vitest';
import { bootedCluster, HaCluster } from '../../test/support/ha-cluster.ts';
import { runningVm } from '../../test/support/records.ts';
import { readProtection } from '../model/ha/protection.ts';
import { epoch, hostId, vmId } from '../model/ids.ts';
import type { VmView } from '../storage/api/storage.ts';
import { ProtectionAgent } from './agent/protection-agent.ts';
import type { RunningVm } from './api.ts';

let it: HaCluster;

beforeEach(async () => {
  it = await bootedCluster(1000, ['h1', 'h2', 'h3']);
});

const status = (name: string, on = 'h2') =>
  it.host(on).ha.protectionStatus(it.vm(name as never).vm);

test('a power-on is protected by the master, and only the committed SET makes it so', async () => {
  const vm = it.addVm('v', { memoryMiB: 96, priority: 'high' });
  it.setPlans = [3000];
  await it.powerOn(vm, 'h2');
  await it.run(2000);
  expect(status('v')).toMatchObject({ status: 'pending' });
  await it.run(1100);
  expect(status('v')).toEqual({ status: 'protected' });
  expect(it.sets).toEqual(['v by h1']);
  const memoryBytes = 96 * 2 ** 20;
  expect(it.vm(vm).protection).toEqual({
    protected: true,
    name: 'v',
    epoch: 1,
    priority: 'high',
    memoryBytes,
    cpus: 1,
  });
  expect(it.host('h2').events.map((event) => event.type)).toContain('vm.protected');
  await it.run(20_000);
  expect(it.sets).toHaveLength(1); // committed: nobody asks again
});

test('a VM is unprotected for a reason', async () => {
  it.addVm('off');
  await it.powerOn(it.addVm('plain', { isProtected: false }), 'h2');
  const lost = it.addVm('lost');
  await it.powerOn(lost, 'h2');
  it.hide(lost, ['h1', 'h2', 'h3']);
  await it.run(3000);
  expect(status('off')).toMatchObject({ status: 'unprotected', isOff: true });
  expect(status('plain')).toMatchObject({ reason: 'HA is disabled for it' });
  expect(status('lost')).toMatchObject({ reason: 'lost lacks a majority' });
  expect(it.sets.filter((set) => set.startsWith('plain'))).toEqual([]);
});

test('started while there is no master, a VM is protected when there is one', async () => {
  it = new HaCluster(['h1', 'h2', 'h3']);
  it.boot('h2'); // a host that is alone listens for 2.5 s
  const vm = it.addVm('v');
  await it.powerOn(vm, 'h2');
  await it.run(1000);
  expect(status('v')).toMatchObject({ status: 'pending' });
  await it.run(2000);
  expect(it.masters()).toEqual(['h2']);
  expect(status('v')).toEqual({ status: 'protected' });
});

test('each new master hears again of what is not committed', async () => {
  const vm = it.addVm('v');
  it.setPlans = Array.from({ length: 50 }, () => 'inaccessible' as const);
  await it.powerOn(vm, 'h3');
  await it.run(1000);
  it.host('h1').kill();
  await it.run(3500);
  it.setPlans = [];
  await it.run(3000);
  expect(status('v', 'h3')).toEqual({ status: 'protected' });
  expect(it.sets.at(-1)).toBe('v by h2');
});

test('failed SETs are repeated with growing pauses, and at once when the object is accessible', async () => {
  const vm = it.addVm('v');
  it.hide(vm, ['h1']); // the master can not reach the VM, its host can
  await it.powerOn(vm, 'h2');
  await it.run(20_000);
  const tried = it.sets.length;
  expect(tried).toBeGreaterThan(3);
  expect(tried).toBeLessThan(10);
  expect(status('v')).toMatchObject({ status: 'pending' });
  it.hide(vm, []);
  await it.run(20);
  expect(status('v')).toEqual({ status: 'protected' });
});

test('a SET that comes after the power-off protects nothing', async () => {
  const vm = it.addVm('v');
  it.setPlans = [5000];
  await it.powerOn(vm, 'h2');
  await it.run(100);
  it.host('h2').runner.powerOff(vm);
  await it.run(30_000);
  expect(readProtection(it.vm(vm).protection)).toMatchObject({ protected: false });
  expect(it.sets).toHaveLength(1);
  expect(status('v')).toMatchObject({ status: 'unprotected', isOff: true });
  expect(it.host('h2').runner.starts).toHaveLength(1); // and nobody restarted it
});

test('a delayed SET of an earlier power-on does not count for the next one', async () => {
  const vm = it.addVm('v');
  it.setPlans = [3000];
  await it.powerOn(vm, 'h2');
  await it.run(100);
  it.host('h2').runner.powerOff(vm);
  await it.powerOn(vm, 'h3');
  await it.run(500);
  expect(readProtection(it.vm(vm).protection)).toMatchObject({ protected: true, epoch: 2 });
  await it.run(5000);
  expect(readProtection(it.vm(vm).protection)).toMatchObject({ protected: true, epoch: 2 });
});

test('a daemon that finds a guest running protects it, without any power-on', async () => {
  const vm = it.addVm('v');
  const fake = it.vm(vm);
  Object.assign(fake, { holder: hostId('h3'), epoch: 7 });
  it.host('h3').runner.vms.set(vm, runningVm(vm, { name: 'v', epoch: epoch(7) }));
  it.host('h3').runner.changed();
  await it.run(100);
  expect(readProtection(fake.protection)).toMatchObject({ protected: true, epoch: 7 });
});

test('a start by HA renews the protection with the new epoch', async () => {
  const vm = it.addVm('v');
  await it.powerOn(vm, 'h3');
  await it.run(500);
  it.host('h3').kill();
  await it.run(6000);
  expect(it.runsOn(vm)).toHaveLength(1);
  expect(readProtection(it.vm(vm).protection)).toMatchObject({ protected: true, epoch: 2 });
});

test('an agent does not wake for a report that nobody hears, or that nobody wants', () => {
  const vm = vmId('v');
  let master: { host: ReturnType<typeof hostId>; name: string } | null = null;
  const spec = { protected: true };
  const reports: string[] = [];
  const agent = new ProtectionAgent(
    {
      running: () => [{ vm, epoch: epoch(1), state: 'running' } as RunningVm],
      vm: () => ({ name: 'v', spec }) as VmView,
      master: () => master,
      report: (to) => reports.push(to),
      forget: () => {},
      onProtected: () => {},
    },
    { of: () => ({ current: new Map(), lastKnown: new Map() }) } as never,
  );
  const wakesAt = (nowMs: number) => {
    agent.review(nowMs);
    return agent.nextWakeMs();
  };
  master = { host: hostId('h1'), name: 'h1 of term 1' };
  expect(wakesAt(0)).toBeGreaterThan(0);
  master = null;
  expect(wakesAt(10_000)).toBe(Number.POSITIVE_INFINITY);
  master = { host: hostId('h2'), name: 'h2 of term 2' };
  expect(wakesAt(20_000)).toBeGreaterThan(20_000);
  spec.protected = false;
  expect(wakesAt(30_000)).toBe(Number.POSITIVE_INFINITY);
  expect(reports).toEqual(['h1', 'h2']);
});
