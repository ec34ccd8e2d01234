// `vm why` and `host why`.

import { expect, it } from 'vitest';
import { HoldfastError } from '../../../src/model/errors.ts';
import { served } from './served-cluster.ts';

it('answers in the first line, and puts each command on a line of its own', async () => {
  const { cluster, run, json, runVm, crash } = await served();
  await runVm('web', 'host-2');
  expect((await run('vm list')).out).not.toContain('vm why');
  for (const { virtual } of cluster.machines) {
    virtual.startFailure = new HoldfastError('guest-failed', '\u001b[2Jit\nfailed');
  }
  await crash('host-2');
  expect((await run('vm list')).out).toContain('`holdfast vm why NAME`');
  const { out, status } = await run('vm why web');
  const lines = out.split('\n');
  expect(status).toBe(0);
  expect(lines[0]).toMatch(/^VM web is down .*it.*failed\.$/);
  expect(out).not.toContain('\u001b');
  expect(out).toMatch(/Since +2026-01-01 00:00:\d\d UTC \([\d.]+ s ago\)/);
  expect(lines).toContain('    holdfast vm stop web');
  expect(out).not.toContain('only a part of the cluster');
  expect(await json('vm why web')).toMatchObject({ reason: 'retry' });
  expect((await run('vm why other')).status).toBe(1);
  expect((await run('host why host-2 --details')).out).toMatch(
    /^host-2 is down.*HA network +not seen by host-1/s,
  );
});

it('points to `vm why` when a start is refused', async () => {
  const { run, addVm } = await served();
  await addVm('web', { memoryBytes: 2 ** 36 });
  for (const line of ['vm start web', 'vm start web --on host-1'])
    expect((await run(line)).err.match(/`holdfast vm why web` says/g)).toHaveLength(1);
});
