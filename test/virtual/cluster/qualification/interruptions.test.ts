import { expect, it } from 'vitest';
import type { StepName } from '../../../../src/model/qualification/steps.ts';
import type { Qualification } from '../../../../src/schema/cluster/qualification.ts';
import { firstOf } from '../../../support/effort.ts';
import { findingsOf, harmlessSteps, qualifiable } from '../../../support/qualification.ts';

const small = { cpus: [4, 4, 4], writeIntervalMs: 3000 };
const web = { disks: [{ sizeBytes: 2 ** 22 }] };
const requestFor = (step: StepName) => ({
  only: [step],
  disruptive: true,
  ...(step === 'power' && { pullPower: 'host-2' }),
});
const isAt =
  (step: StepName) =>
  ({ report }: Qualification) =>
    report.steps.some((one) => one.step === step && one.status === 'running');

const delaysMs: Partial<Record<StepName, number>> = {
  guests: 1500,
  migration: 2000,
  snapshot: 2000,
  load: 3000,
  drills: 15_000,
};
const cancellations = firstOf(2, [0.4, 1, 0, 0.1, 0.25, 0.7]).flatMap((share) =>
  [...harmlessSteps, 'load' as const, 'drills' as const, 'power' as const].map(
    (step) => [step, share * (delaysMs[step] ?? 200)] as const,
  ),
);

it.each(cancellations)('leaves nothing if %s is cancelled after %d ms', async (step, delayMs) => {
  const { cluster, host, begin, until, end, leftovers } = await qualifiable(small);
  const id = await begin(requestFor(step));
  await until(id, isAt(step));
  await cluster.run(delayMs);
  await cluster.wait(host(1).manager.tasks.cancel(id));
  const result = await end(id);
  await cluster.run(1000);
  expect([result.report.outcome, findingsOf(result), leftovers()]).toEqual(['cancelled', [], []]);
});

it.each(
  firstOf(3, [
    ['migration', 'cutPower'],
    ['snapshot', 'restartDaemon'],
    ['power', 'killDaemon'],
    ['drills', 'killDaemon'],
    ['drills', 'restartDaemon'],
    ['guests', 'cutPower'],
    ['load', 'restartDaemon'],
    ['power', 'restartDaemon'],
  ] as const),
)('leaves nothing if the leader ends in %s, by %s', async (step, how) => {
  const { cluster, host, begin, until, get, leftovers } = await qualifiable(small);
  const id = await begin(requestFor(step));
  await until(id, isAt(step));
  await cluster.run(0.4 * (delaysMs[step] ?? 200));
  expect(leftovers()).not.toEqual([]);
  host(1).virtual[how]();
  await cluster.run(3000);
  await host(1).boot();
  await cluster.until(() => leftovers().length === 0, 120_000, 1000);
  expect((await get(id)).report).toMatchObject({ outcome: 'interrupted', findings: [] });
});

it('loses its VMs if the leader stays dead', async () => {
  const { cluster, host, begin, until, leftovers } = await qualifiable(small);
  await until(await begin(requestFor('migration')), isAt('migration'));
  host(1).crash();
  expect(leftovers()).not.toEqual([]);
  await cluster.until(() => leftovers().length === 0, 120_000, 1000);
});

it.each(['load', 'drills'] as const)(
  'ends %s when a real VM is started, and refuses to begin beside it',
  async (step) => {
    const { cluster, host, begin, until, end, leftovers } = await qualifiable(small);
    await cluster.makeWeb(web);
    const id = await begin(requestFor(step));
    await until(id, isAt(step));
    await host(2).startVm('web');
    expect((await end(id)).report).toMatchObject({
      outcome: 'incomplete',
      findings: [],
      leases: null,
    });
    await cluster.run(1000);
    expect([cluster.boots('web'), leftovers()]).toEqual([1, []]);
    await expect(begin(requestFor(step))).rejects.toThrow('not off: web');
  },
);

it('lets one of two admins go on who begin at once', async () => {
  const { cluster, host } = await qualifiable();
  const asked = [1, 1, 2].map((one) =>
    host(one).manager.qualifications.start({ only: ['doctor'] }, null),
  );
  await cluster.wait(Promise.allSettled(asked));
  await cluster.run(5000);
  const { qualifications } = await cluster.wait(host(3).manager.qualifications.list());
  expect(qualifications.map(({ outcome }) => outcome)).toEqual(['passed']);
});

it("excludes a user's drill, and is excluded by one", async () => {
  const { cluster, host, begin, end } = await qualifiable();
  const drill = () =>
    cluster.wait(host(2).manager.drills.start({ kind: 'host', name: 'host-3', guests: [] }, null));
  const id = await begin({ only: ['networks'] });
  await expect(drill()).rejects.toThrow('being qualified');
  await end(id);
  await drill();
  await expect(begin({})).rejects.toThrow('cannot be qualified while');
});

it('refuses requests that contradict themselves or the cluster', async () => {
  const { begin } = await qualifiable({ hosts: 1 });
  await expect(begin({ only: ['drills'] })).rejects.toThrow('needs a disruptive run');
  await expect(begin({ loadMs: 10_000 })).rejects.toThrow('only to the step load');
  await expect(begin({ networks: [{ bridge: 'br9' }] })).rejects.toThrow('no host has a bridge');
  await expect(begin({ pullPower: 'host-1' })).rejects.toThrow('its own power');
  await expect(begin({ pullPower: 'host-9' })).rejects.toThrow('host-9');
});

it('keeps ten reports over a restart, and begins anew if their file is damaged', async () => {
  const { cluster, host, hardware, qualify } = await qualifiable({ hosts: 1 });
  async function kept(): Promise<string[]> {
    host(1).crash();
    await host(1).boot();
    return (await cluster.wait(host(1).manager.qualifications.list())).qualifications.map(
      ({ id }) => id,
    );
  }
  const ids: string[] = [];
  while (ids.length < 11) ids.unshift((await qualify({ only: ['doctor'] })).id);
  expect(await kept()).toEqual(ids.slice(0, 10));
  hardware(1).reports = hardware(1).reports?.replace('passed', 'failed') ?? null;
  expect(await kept()).toEqual([]);
  const { id } = await qualify({ only: ['doctor'] });
  expect(await kept()).toEqual([id]);
});
