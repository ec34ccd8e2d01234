// An exception in a timer for a power-off or for Ceph ends no daemon, and the timer's work is repeated.

import { afterEach, expect, it, vi } from 'vitest';
import { Jobs } from '../../../../src/ports/jobs.ts';
import { VirtualProber } from '../../../../src/simulator/world/ceph/prober.ts';
import { onCeph, storage, WebOnCeph } from '../ceph/web-on-ceph.ts';

afterEach(() => void vi.restoreAllMocks());

const bug = (): never => {
  throw new TypeError('planted');
};

/** The first step of each kind of timer with this name throws. The kinds differ in their delays. */
function breakTimers(name: string) {
  const { afterUntilDone } = Jobs.prototype;
  const steps = { thrown: new Set<number>(), run: new Set<number>() };
  vi.spyOn(Jobs.prototype, 'afterUntilDone').mockImplementation(function (
    this: Jobs,
    job,
    vm,
    ms,
    step,
  ) {
    const broken = (): void => {
      if (!steps.thrown.has(ms) && steps.thrown.add(ms)) bug();
      steps.run.add(ms);
      step();
    };
    return afterUntilDone.call(this, job, vm, ms, job === name ? broken : step);
  });
  return steps;
}

/** Runs the test on a cluster whose guest is on host-1, and checks that this job has failed and all daemons have survived. */
async function expectContained(
  job: string,
  test: (web: WebOnCeph) => Promise<void>,
): Promise<void> {
  const web = await WebOnCeph.running([{ ...onCeph, sizeBytes: 2 ** 22 }]);
  const { cluster } = web;
  const daemons = cluster.machines.map(({ host }) => host);
  await test(web);
  expect(() => cluster.assertSafe()).toThrow(new RegExp(`background job ${job} failed.* planted`));
  cluster.allowViolation('no-unexpected-error'); // The exceptions were planted.
  expect(cluster.machines.every(({ host }, index) => host === daemons[index])).toBe(true);
  expect(cluster.boots('web')).toBe(1);
}

it('a power-off that cannot be recorded at once is recorded later', () =>
  expectContained('power-off', async ({ cluster, manager }) => {
    const steps = breakTimers('power-off');
    const owner = cluster.machine('host-1');
    cluster.world.partition('both', [['host-1'], ['host-2'], ['host-3']]);
    owner.guest('web').exit(true, 'the guest powered itself off');
    await cluster.until(() => steps.run.size === 2, 40_000, 500);
    cluster.world.heal('both');
    await cluster.until(() => owner.guests.size === 0, 30_000, 500);
    await cluster.run(8000);
    expect([manager.vm('web').power, cluster.running('web')]).toEqual(['off', []]);
  }));

it('a snapshot that waits for Ceph goes on', () =>
  expectContained('ceph-snapshots', async (web) => {
    const steps = breakTimers('ceph-snapshots');
    web.ceph.delaysMs.set('createSnapshot', 4000);
    const task = await web.ended(web.manager.snapshots.create('web', { name: 'monday' }, null));
    expect([task.error, steps.run.size]).toEqual([null, 1]);
  }));

it('the probes go on after the handling of a result has thrown', () =>
  expectContained('ceph-probes', async (web) => {
    const { cluster, ceph } = web;
    const unreadable = {
      problem: { kind: 'full', detail: 'planted' },
      get unaffected() {
        return bug();
      },
    } as const;
    vi.spyOn(VirtualProber.prototype, 'probe').mockResolvedValueOnce(unreadable);
    await cluster.run(3000);
    ceph.rados.setFull(true);
    await cluster.run(4000);
    expect(web.events('storage.unavailable')).toHaveLength(3);
  }));

it('new monitors are stored at the next probe', () =>
  expectContained('ceph-monitors', async ({ cluster, ceph, manager }) => {
    for (const { host } of cluster.machines)
      vi.spyOn(host!.settings, 'set').mockImplementationOnce(bug);
    ceph.rados.replaceMonitors();
    await cluster.run(6000);
    expect((await cluster.wait(manager.storages.show(storage))).conf).toContain('10.0.3.1');
  }));
