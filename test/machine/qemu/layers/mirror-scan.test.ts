// The steps around the start of a mirror job, on a real QEMU without a guest that is taken for an affected one.
// `make test-qemu` shows on such a QEMU that they keep the writes.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MirrorScan } from '../../../../src/qemu/block-copy/mirror-scan.ts';
import { holdForJob } from '../../../../src/qemu/qmp/block-job.ts';
import { QmpClient } from '../../../../src/qemu/qmp/qmp.ts';
import { clock, log } from '../../../support/guests.ts';
import { run, tempFolder, until } from '../support.ts';

const job = { id: 'copy', what: 'the copy' };

/** The first `writes` starts of the job are followed by a write. */
async function mirror(version: string | null, writes: number, driver = 'qcow2') {
  const folder = tempFolder();
  const [image, socket] = [join(folder, 'disk'), join(folder, 'qmp')];
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', image, '64M']);
  run('qemu-system-x86_64', [
    ...['-M', 'none', '-nodefaults', '-display', 'none', '-qmp', `unix:${socket},server,nowait`],
    ...['-drive', `if=none,id=disk,node-name=source,format=qcow2,file=${image}`],
    ...['-blockdev', `null-co,node-name=target,size=${64 * 2 ** 20}`],
  ]);
  const steps: string[] = [];
  const events = { event: (name) => /STOP|RESUME/.test(name) && steps.push(name), closed() {} };
  const qmp = await until(() =>
    QmpClient.connect(socket, { clock, log }, events).catch(() => null),
  );
  onTestFinished(() => qmp.close());
  expect(qmp.version).toMatch(/^\d+\.\d+\.\d+$/);
  qmp.version = version;
  const state = { laterMs: 0, starts: 0 };
  const ownClock = { now: () => clock.now() + state.laterMs, after: clock.after.bind(clock) };
  const scan = new MirrorScan({ qmp: () => qmp, clock: ownClock, log, vm: 'web' });
  const start = async () => {
    const copy = { device: 'source', target: 'target', sync: 'full', 'auto-dismiss': false };
    await qmp.execute('blockdev-mirror', { 'job-id': job.id, ...copy });
    steps.push('start');
    if (++state.starts > writes) return;
    await qmp.execute('human-monitor-command', { 'command-line': 'qemu-io disk "write -q 0 4k"' });
  };
  expect(() => scan.assertSound()).toThrow('not known');
  await scan.start({ ...job, source: { node: 'source', driver }, start });
  return { qmp, scan, steps, state };
}

test.each([
  ['10.0.2', 1, 'qcow2', ['start', 'STOP', 'start', 'RESUME']],
  [null, 1, 'qcow2', ['start', 'STOP', 'start', 'RESUME']],
  ['10.0.2', 0, 'qcow2', ['start']],
  ['10.0.2', 1, 'raw', ['start']],
  ['10.0.13', 1, 'qcow2', ['start']],
])('QEMU %s with %i writes to a %s source: %j', async (version, writes, driver, expected) => {
  const { qmp, scan, steps } = await mirror(version, writes, driver);
  await until(() => scan.poll());
  scan.assertSound();
  expect(steps).toEqual(expected);
  expect(JSON.stringify(await qmp.execute('query-named-block-nodes'))).not.toContain('mirror-scan');

  await holdForJob(() => qmp, clock, job);
  await until(async () => (await qmp.execute('query-jobs'))[0].status === 'ready');
  expect(steps.at(-1)).toBe('STOP');
});

test('a write during the pause fails the copy, and the guest runs on', async () => {
  const { scan, steps } = await mirror('10.0.2', 2);
  await expect(until(() => scan.poll())).rejects.toThrow('resumed too early');
  expect(steps.at(-1)).toBe('RESUME');
  expect(await scan.poll()).toBe(false);
  expect(() => scan.assertSound()).toThrow('not known');
});

test('a scan that takes too long is refused with the reason, and the guest runs on', async () => {
  const { qmp, scan, steps, state } = await mirror('10.0.2', 1);
  const execute = qmp.execute.bind(qmp);
  qmp.execute = async (command, ...rest) => {
    if (command !== 'query-jobs' || state.starts < 2) return execute(command, ...rest);
    state.laterMs += 3000;
    return [{ id: job.id, status: 'running', 'total-progress': 0 }];
  };
  await expect(until(() => scan.poll())).rejects.toThrow('the pause would exceed 10 s');
  expect(steps.at(-1)).toBe('RESUME');
  expect(() => scan.assertSound()).toThrow('not known');
});
