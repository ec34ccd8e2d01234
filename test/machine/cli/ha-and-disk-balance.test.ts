// `holdfast ha`, and the disks' part of `cluster balance`.

import { expect, it } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { served, webVm } from './served-cluster.ts';

it('disarms HA with an expiry, and arms it', async () => {
  const { run } = await served();
  expect((await run('ha disarm --for 31d')).status).toBe(2);
  expect((await run('ha disarm --for 0s')).status).toBe(2);
  expect((await run('ha disarm --for 1h30m')).out).toMatch(/until 2026-01-01 01:30:0\d UTC/);
  expect((await run('ha status')).out).toMatch(/HA:? +disarmed/);
  expect(JSON.parse((await run('ha arm -o json')).out)).toMatchObject({
    armed: true,
    pendingOn: [],
  });
});

it('sets the timing profile, and refuses an unknown one', async () => {
  const { run } = await served();
  expect((await run('ha timing quick')).status).toBe(2);
  expect((await run('ha timing fast')).out).toContain('can pause them');
  expect((await run('ha status')).out).toMatch(/Timing:? +fast/);
  expect((await run('ha grace 90s')).out).toContain('HA waits up to');
  expect((await run('ha status')).out).toMatch(/Grace:? +(90s|1m30s)/);
  expect((await run('ha grace off')).out).toContain('The grace is off');
  expect(await run('ha grace 3min')).toMatchObject({ status: 2 });
  const back = JSON.parse((await run('ha timing default -o json')).out);
  expect(back).toMatchObject({ timingProfile: 'default' });
});

it('shows the plan for disks, and fails if one of its moves does', async () => {
  const { cluster, manager, run, crash } = await served(new Cluster({ hosts: 4 }));
  await crash('host-4');
  for (const name of ['a', 'b', 'c']) await manager.createVm({ ...webVm, name });
  const empty = cluster.machine('host-4');
  await empty.boot();
  await cluster.run(2000);
  expect((await run('cluster balance')).out).toMatch(
    /\w\/disk0 .* host-\d \(main\) +host-4 \(main\)/,
  );
  const apply = manager.diskBalancing.apply.bind(manager.diskBalancing);
  manager.diskBalancing.apply = async () => {
    const plan = await apply();
    empty.crash();
    await cluster.run(120_000); // until the move is given up
    return plan;
  };
  expect(await run('cluster balance --only disks --apply')).toMatchObject({
    status: 1,
    err: expect.stringMatching(/^error: .*host-4/m),
  });
  expect((await run('cluster balance --auto-disks on')).out).toBe(
    'Automatic balancing of disks is on.\n',
  );
});
