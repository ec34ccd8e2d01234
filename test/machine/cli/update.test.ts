// `holdfast cluster update`, on a simulated cluster.

import { expect, it } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

it('shows its plan, asks, reports a failure with the output, and resumes without that host', async () => {
  const cluster = new Cluster({ hosts: 4 });
  const ran = new Set<string>();
  for (const { name, virtual } of cluster.machines) {
    virtual.software = () => ({
      bootId: '1',
      means: async () => ({ script: '/etc/update.sh', problem: null, canReboot: false }),
      runScript: async () => (ran.add(name), { status: name === 'host-4' ? 7 : 0 }),
      output: async () => 'E: \u001b[2Jbroken\r\n',
      rebootReason: async () => (ran.has(name) ? null : 'a package asks for it'),
      lockedVolumes: async () => [],
      oldGuests: async () => [],
      reboot: () => Promise.reject(new Error('must not reboot')),
    });
  }
  const { run, runVm, json } = await served(cluster);
  await runVm('web');
  const fails = (status: number, err: string) => ({ status, err: expect.stringContaining(err) });
  expect((await run('cluster update status')).out).toMatch(/host-2 .*needs a reboot: a package/);
  expect((await run('cluster update --dry-run')).out).toMatch(/host-1 +1 .*update\.sh\n$/);
  expect(await run('cluster update')).toMatchObject(fails(2, '--yes'));
  expect(await run('cluster update -y --hosts h9')).toMatchObject(fails(1, 'no host h9'));
  expect(await run('cluster update -y --reboot always')).toMatchObject(fails(1, 'systemd service'));
  expect(await run('cluster update pause')).toMatchObject(fails(1, 'No update is under way'));
  expect(ran.size).toBe(0);

  const failed = await run('cluster update -y --hosts host-4,host-1');
  expect(failed).toMatchObject({ status: 1, out: expect.stringMatching(/status 7[^]*log host-4/) });
  expect((await run('cluster update log host-4')).out).toBe('E: \\u001b[2Jbroken\n');
  expect(await run('cluster update cancel --dry-run')).toMatchObject(fails(2, "'--dry-run'"));
  expect(await json('cluster update resume --skip host-4')).toMatchObject({
    state: 'done',
    nextStep: expect.stringContaining('maintenance off host-4'),
    hosts: [{ name: 'host-1', hasRebooted: false }],
  });
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-1'], 1]);
});

it('names a host in maintenance once, with the remedy', async () => {
  const cluster = new Cluster({ hosts: 3 });
  const means = async () => ({ script: null, problem: null, canReboot: true });
  for (const { virtual } of cluster.machines) virtual.software = () => ({ bootId: '1', means });
  const { run, json, addVm } = await served(cluster);
  for (const name of ['a', 'b', 'c']) await addVm(name);
  await run('host maintenance on host-2');
  const { status, out, err } = await run('cluster update --dry-run');
  expect([status, err]).toEqual([
    1,
    expect.stringMatching(
      /begin: host-2 is in maintenance, so 2 other hosts must not stop \(end it with `holdfast host maintenance off host-2`\)\.?\n$/,
    ),
  ]);
  expect(out.match(/^host-1: .*/gm)).toEqual([
    expect.stringContaining('a would lose'),
    expect.stringContaining('a/disk0 would lose'),
    'host-1: and 4 more (`--output json` lists all)',
  ]);
  expect((await json('cluster update --dry-run')).hosts.at(-1).blockers).toHaveLength(6);
  expect(await run('cluster update --dry-run --hosts host-2')).toMatchObject({ status: 0 });
  await run('host maintenance off host-2');
  expect(await run('cluster update --dry-run')).toMatchObject({ status: 0 });
});
