// `holdfast host prepare-restart`.

import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { runCaptured } from './run-cli.ts';
import { served } from './served-cluster.ts';

it('asks one daemon for the duration, and fails if a VM is left out', async () => {
  const { run, runVm, crash, file } = await served();
  await runVm('web');
  expect(await run('host prepare-restart')).toMatchObject({
    status: 0,
    out: expect.stringMatching(/1 VM on host-1 .* 30s.*up to 40 s/s),
  });
  expect(await run('host prepare-restart --for 1h')).toMatchObject({
    status: 2,
    err: expect.stringContaining('from 1s to 5m'),
  });
  await crash('host-2', 'host-3');
  expect(await run('host prepare-restart --for 45s')).toMatchObject({
    status: 1,
    out: expect.stringMatching(/0 of 1 VM on host-1 .* 45s.*web +it has no valid lease/s),
  });

  const context = file('context.yaml', 'sockets: [api.sock, other.sock]');
  const { status, err } = await runCaptured(['host', 'prepare-restart', '--context', context]);
  expect([status, err]).toEqual([2, expect.stringContaining('names 2 hosts')]);
});

it.each([
  ['true', 'echo /proc/7/fd/9', 0],
  ['false', 'true', 0],
  ['false', 'echo /proc/7/fd/9', 1],
  [`echo '"isStoreAtRisk": true'; false`, 'true', 1],
])(
  'lets the package restart the daemon unless that could kill a guest (%s, %s)',
  (prepare, find, status) => {
    const script = `. packaging/debian/postinst; timeout() { ${prepare}; }; find() { ${find}; }; prepare_restart`;
    expect(spawnSync('sh', ['-c', script, 'postinst', 'none']).status).toBe(status);
  },
);
