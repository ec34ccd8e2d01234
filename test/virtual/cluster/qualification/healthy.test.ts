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
