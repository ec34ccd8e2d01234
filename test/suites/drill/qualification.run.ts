// Qualifications on real daemons and QEMU guests. The lab has no KVM, and its hosts share one kernel: test/suites/kvm/ has the
// planted faults and the power test.

import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';

const patiently = { timeout: 1_200_000, interval: 500 };

it('leaves nothing when its leader is killed, and then passes all steps but KVM', {
  timeout: 1_800_000,
}, async ({ signal }) => {
  const { cluster } = await bridgedLab(signal);
  const leader = cluster.host('h1');
  const api = leader.client;
  const reportOf = async (id: string) =>
    (await api.call('GET /v1/qualifications/:id', { id })).report;
  const files = () =>
    readdirSync(`${leader.folder}/data`).filter((it) => it.startsWith('qualify-'));
  const leftovers = async () => [...files(), ...(await api.call('GET /v1/vms'))];

  const first = await api.call('POST /v1/qualifications', { body: { only: ['backup'] } });
  await expect.poll(files, patiently).toHaveLength(1);
  process.kill(leader.daemon, 'SIGKILL');
  await expect.poll(() => leader.daemon, patiently).toBeNull();
  cluster.startDaemon(leader);
  await expect.poll(leftovers, patiently).toEqual([]);
  expect((await reportOf(first.id)).outcome).toBe('interrupted');

  const body = { disruptive: true, loadMs: 10_000, networks: [{ bridge: 'br0' }] };
  const { id } = await api.call('POST /v1/qualifications', { body });
  await expect.poll(async () => (await reportOf(id)).outcome, patiently).not.toBe('running');
  const report = await reportOf(id);
  console.table(report.steps);
  expect(report.findings.filter(({ severity }) => severity === 'failed')).toMatchObject([
    { code: 'no-kvm' },
  ]);
  const others = report.steps.filter(({ status }) => status !== 'passed' && status !== 'warning');
  expect(others.map(({ step }) => step)).toEqual(['guests', 'power']);
  expect(report.networks).toMatchObject([{ reached: [1, 2, 3] }]);
  expect(report.failovers.filter(({ runsAfterMs }) => runsAfterMs > 0)).toHaveLength(3);
  expect(JSON.stringify(report)).not.toMatch(/\bh\d\b|br0|hflab|qualify-/);
  expect(await leftovers()).toEqual([]);
});
