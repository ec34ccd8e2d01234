// The trial of an import: its copy has the identity of the VM and none of its ties, and goes whatever happens.

import { expect, it } from 'vitest';
import { importCancelled } from '../../../../src/manager/services/vm/import.ts';
import { privateBridgesOf } from '../../../../src/model/network/private-networks.ts';
import type { TrialOptions, TrialOutcome } from '../../../../src/schema/import/trial.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { inLongRun } from '../../../support/effort.ts';

const card = {
  bridge: 'br0',
  mac: '00:50:56:80:00:07',
  model: 'e1000e',
  guestName: 'ens192',
} as const;
const web = {
  name: 'web',
  memoryBytes: 128 * MiB,
  uuid: '5c241f42-a87f-fa60-9771-b3a15dc2b0e4',
  disks: [{ sizeBytes: MiB }],
  nics: [card],
};
const held = { holdMs: 3_600_000 };
const unanswered = { checks: ['tcp:192.0.2.10:22'] };

async function started() {
  const cluster = new Cluster({ hosts: 3 });
  for (const { virtual } of cluster.machines)
    virtual.capabilities = { ...virtual.capabilities, bridges: ['br0'] };
  await cluster.start();
  const { manager } = cluster.machine('host-1');
  async function begin(vm: object = {}, options: TrialOptions = {}) {
    const outcome = Promise.withResolvers<TrialOutcome>();
    const client = { user: null, onProgress() {}, onOutcome: outcome.resolve };
    const { id, begun } = manager.importTrials.start({ ...web, ...vm }, options, client);
    const work = await cluster.wait(begun);
    return { ...work, outcome: outcome.promise, task: () => cluster.wait(manager.tasks.get(id)) };
  }
  async function boot(...args: Parameters<typeof begin>) {
    const trial = await begin(...args);
    trial.finish();
    await cluster.until(() => manager.vm(trial.vm).power === 'running', 20_000);
    return trial;
  }
  return { cluster, manager, begin, boot };
}

it('keeps the identity, drops the ties, and does not stand in the way of the real import', async () => {
  const { cluster, manager, boot } = await started();
  const ties = {
    pci: ['gpu'],
    tags: ['nightly'],
    template: true,
    removalLock: true,
    after: ['db'],
  };
  const nics = [card, { user: true, forwards: [{ hostPort: 2222, guestPort: 22 }] }];
  const trial = await boot({ ...ties, nics }, held);
  expect(await cluster.wait(trial.outcome)).toMatchObject({ name: 'web', error: null });
  const { spec, protection } = manager.vm(trial.vm);
  const bridge = expect.stringMatching(/^hft/);
  expect(spec).toMatchObject({ uuid: web.uuid, nics: [{ ...card, bridge }, { bridge }] });
  expect(privateBridgesOf(spec)).toHaveLength(2);
  expect(Object.keys(ties).filter((key) => key in spec)).toEqual([]);
  expect(protection.status).toBe('unprotected');
  await cluster.wait(manager.createVm(web));
  trial.abort(importCancelled());
  await cluster.wait(trial.done);
  expect(manager.vms().map(({ name }) => name)).toEqual(['web']);
  expect(await trial.task()).toMatchObject({ state: 'succeeded' });
});

it("refuses the original's disks, and fails if a named port is silent although the agent answers", async () => {
  const { cluster, manager, begin, boot } = await started();
  for (const disk of [{ path: '/shared/web.raw' }, { storage: 'fast', image: 'web' }])
    await expect(begin({ disks: [disk] })).rejects.toThrow('adopts no disk');
  await expect(begin({ checks: ['http:80'] })).rejects.toThrow('no HTTP');
  const trial = await boot(unanswered, { timeoutMs: 5000 });
  await cluster.wait(trial.done);
  expect(await trial.outcome).toMatchObject({ hasAgent: true, error: { code: 'timeout' } });
  expect(await trial.task()).toMatchObject({ state: 'failed' });
  expect(manager.vms()).toEqual([]);
});

it('removes the copy when the client leaves during the copy or the boot', async () => {
  const { cluster, manager, begin, boot } = await started();
  for (const stage of [begin, boot]) {
    const trial = await stage(unanswered);
    trial.abort(importCancelled());
    await expect(cluster.wait(trial.done)).rejects.toMatchObject({ code: 'stopped' });
    expect(manager.vms()).toEqual([]);
  }
});

it('shares networks only on request, and counts towards the quota of its project', async () => {
  const { cluster, manager, begin } = await started();
  await cluster.wait(manager.projects.create('shop', { quota: { memoryBytes: web.memoryBytes } }));
  const first = await begin({ project: 'shop' });
  await expect(begin({ project: 'shop' })).rejects.toThrow('quota');
  const beside = { beside: first.vm };
  await expect(begin({}, beside)).rejects.toThrow('same MAC address');
  const bridges = ({ vm }) => privateBridgesOf(manager.vm(vm).spec);
  expect(bridges(await begin({ nics: [{ bridge: 'br0' }] }, beside))).toEqual(bridges(first));
  expect(bridges(await begin())).not.toEqual(bridges(first));
});

it('converts the copy before it boots, and removes it if the client leaves meanwhile', async () => {
  const { cluster, manager, begin, boot } = await started();
  const trial = await boot({}, { convert: true });
  expect(manager.vm(trial.vm).spec.nics).toMatchObject([{ mac: card.mac, model: 'virtio' }]);
  await cluster.wait(trial.done);
  cluster.machine('host-1').virtual.converter.durationMs = 600_000;
  const slow = await begin({}, { convert: true });
  slow.finish();
  await cluster.run(2000);
  expect((await slow.task()).progress.text).toContain('Converting the copy');
  slow.abort(importCancelled());
  await expect(cluster.wait(slow.done)).rejects.toMatchObject({ code: 'stopped' });
  expect(manager.vms()).toEqual([]);
});

inLongRun('test/virtual/cluster/backup/boot-test.test.ts', () => {
  it.each([
    ['task', 'host-1'],
    ['guest', 'host-2'],
  ])('removes the copy when the host of its %s dies', async (_, host) => {
    const { cluster, boot } = await started();
    await boot({ ...unanswered, affinity: { hosts: ['host-2'], required: true } });
    cluster.machine(host).crash();
    const { manager } = cluster.machine('host-3');
    await cluster.until(() => manager.vms().length === 0, 120_000);
    expect(manager.vms()).toEqual([]);
  });
});
