import { Value } from 'typebox/value';
import { expect, it } from 'vitest';
import { QualificationSchema } from '../../../../src/schema/cluster/qualification.ts';
import { findingsOf, harmlessSteps, qualifiable } from '../../../support/qualification.ts';

it('passes the harmless steps beside a VM, which it leaves alone', async () => {
  const { cluster, host, qualify, leftovers } = await qualifiable();
  await cluster.runWeb({ disks: [{ sizeBytes: 2 ** 22 }] });
  const result = await qualify({ only: harmlessSteps });
  const { outcome, links, migrations } = result.report;
  expect([outcome, findingsOf(result), result.legend.details]).toEqual(['passed', [], []]);
  expect([...Value.Errors(QualificationSchema, result)]).toEqual([]);
  expect(links.map((it) => Math.round((it.bytesPerSecond ?? 0) / 1e8))).toEqual(Array(6).fill(11));
  expect(migrations.map(({ to }) => to)).toEqual([2, 3, 1]);
  expect([leftovers(), cluster.running('web'), cluster.boots('web')]).toEqual([[], ['host-1'], 1]);
  expect(await cluster.wait(host(3).manager.qualifications.get(result.id))).toEqual(result);
});

// One host has no links and no migration, and a step that was named must run.
it.each([
  [1, 'incomplete'],
  [2, 'passed'],
])('finds no fault with %d hosts, and ends as %s', async (hosts, outcome) => {
  const result = await (await qualifiable({ hosts })).qualify({ only: harmlessSteps });
  expect([result.report.outcome, result.legend.details]).toEqual([outcome, []]);
});

it('passes load and drills with a witness, which may be slow', async () => {
  const site = await qualifiable({ witnesses: ['host-3'], cpus: [8, 4, 1], writeIntervalMs: 3000 });
  site.hardware(3).compressedBytesPerSecond /= 10;
  site.host(3).disk.slowerByMs = 5;
  site.cluster.world.storageNetwork.portBytesPerSecond.set(site.host(3).name, 1e7);
  const only = [...harmlessSteps, 'load', 'drills'] as const;
  const { report, legend } = await site.qualify({ only, disruptive: true, loadMs: 10_000 });
  expect([report.findings, legend.details, site.leftovers()]).toEqual([[], [], []]);
  expect(report).toMatchObject({
    outcome: 'passed',
    leases: { fastIsSafe: true },
    failovers: [{ guests: 2 }, { guests: 1 }],
  });
});

it('is incomplete while a host is in maintenance', async () => {
  const { cluster, host, qualify } = await qualifiable();
  await cluster.wait(host(1).manager.maintenance.set('host-2', { on: true }));
  const { report } = await qualify({ only: ['migration'] });
  expect(report).toMatchObject({
    outcome: 'incomplete',
    findings: [],
    guests: [{ host: 1 }, { host: 3 }],
  });
});
