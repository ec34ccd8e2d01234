// `holdfast drill` and `holdfast report`, on a simulated cluster.

import { expect, it } from 'vitest';
import { served } from './served-cluster.ts';

it('drills only when confirmed, keeps the report, and counts the downtime as planned', async () => {
  const { cluster, run, runVm, json } = await served();
  await runVm('web');
  expect(await run('drill host host-1')).toMatchObject({
    status: 2,
    err: expect.stringContaining('would: web.'),
  });
  expect(await json('drill host host-1 --dry-run')).toMatchObject({ guests: [{ name: 'web' }] });
  expect((await run('drill host host-1 --yes --for 1h')).status).toBe(2);
  expect((await run('drill host nowhere --yes')).err).toContain('There is no host nowhere');
  expect(cluster.boots('web')).toBe(1);

  const { status, out } = await run('drill vm web --yes --no-rehearsal');
  expect(out).toMatch(/: passed\n[^]*web +running +host-1/);
  expect(status).toBe(0);
  expect((await run('drill show')).out).toBe(out);
  expect((await run('drill list')).out).toMatch(/VM web +passed/);
  expect((await run('report')).out).toMatch(/web +\d+\.\d{3}%.*drill: 1/);
  expect((await run('report --csv --vm web')).out).toMatch(/^name,id,.*\nweb,.*\n$/);
  expect((await run('report --vm db')).err).toContain('There is no VM db');
  expect((await run('report --since 1h --until 2h')).err).toContain('The period must begin');
});
