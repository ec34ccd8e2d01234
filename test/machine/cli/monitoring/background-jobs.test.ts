// What users see of a background job that keeps failing: in the status, in `host why` and in the metrics.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { served } from '../served-cluster.ts';

it('shows what keeps failing, and that a daemon leaves out its optional work', async () => {
  const simulated = new Cluster({ hosts: 3 });
  simulated.machine('host-2').virtual.hostOptions = { skipsOptionalWork: true };
  const { cluster, run, send } = await served(simulated);
  cluster.allowViolation('no-unexpected-error'); // The exceptions are planted.
  const { host, manager } = cluster.machine('host-1');
  host?.settings.onChange(() => JSON.parse('null').field);
  manager.onEvent(() => JSON.parse('null').field);
  for (const name of ['a', 'b', 'c'])
    await cluster.wait(manager.firewall.create({ name, rules: [] }));
  await cluster.run(2000);

  const { out } = await run('cluster status');
  for (const job of ['settings-listener', 'event-listener'])
    expect(out).toContain(`The background job ${job} of host-1 keeps failing: TypeError`);
  expect(out).toContain('The daemon of host-2 runs without its optional work');
  expect(out).toContain('holdfast host prepare-restart');
  expect((await run('host why host-1')).out).toContain('settings-listener of host-1 keeps failing');
  const { body } = await send('GET /metrics');
  expect(body).toContain('holdfast_host_job_failing{host="host-1"} 1');
  expect(body).toContain('holdfast_host_job_failing{host="host-2"} 0');
  expect(body).toContain('holdfast_warning_active{code="optional-work-skipped"} 1');
  expect(body).toMatch(/_job_failures_total\{name="event-listener",error="unexpected"\} [1-9]/);
});
