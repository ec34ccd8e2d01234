// `holdfast demo --debian`. It needs the image of `make debian-image`.

import { expect, test } from 'vitest';
import { run } from '../../src/lab/program.ts';
import {
  commandAfter,
  expectNothingLeft,
  folder,
  holdfast,
  timelineOf,
} from './support/demo-run.ts';

test('the demo moves a Debian guest, and says how to log in to it', {
  timeout: 20 * 60_000,
}, async () => {
  const { status, out, err } = await holdfast(
    'demo',
    '--debian',
    '--json',
    '--keep',
    '--dir',
    folder,
  ).finished;
  expect({ status, err }).toEqual({ status: 0, err });
  const { vms, serviceDownMs, context } = JSON.parse(out.trim().split('\n').at(-1));
  expect(vms).toMatchObject([
    { from: 'host-1', to: expect.stringMatching(/^host-[23]$/), lost: 0 },
  ]);
  expect(vms[0].lastAcknowledged).toBeGreaterThanOrEqual(5);
  expect(vms[0].firstReadAfter).toBeGreaterThanOrEqual(vms[0].lastAcknowledged);
  expect(timelineOf(err).at(-1)).toMatchObject({
    what: 'service answers',
    seconds: (serviceDownMs / 1000).toFixed(2),
  });

  const login = commandAfter(err, 'Log in to vm-1 with:');
  const unattended = [
    '-Fnone',
    '-oBatchMode=yes',
    '-oStrictHostKeyChecking=accept-new',
    '-oIdentityAgent=none',
  ];
  const hostname = () => run([...login.slice(0, -1), ...unattended, login.at(-1), 'hostname']);
  await expect.poll(hostname, { timeout: 5 * 60_000, interval: 1000 }).toBe('vm-1\n');

  expect(await holdfast('demo', '--stop', '--context', context).finished).toMatchObject({
    status: 0,
  });
  await expectNothingLeft();
});
