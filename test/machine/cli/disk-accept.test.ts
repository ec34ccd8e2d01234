// `disk accept` makes unreadable blocks readable again, with the bytes of one replica.

import { Readable } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { DiskError } from '../../../src/ports/disk.ts';
import { Cluster } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

/** The only replica of a stopped VM has two bad blocks, which the scrub has found. */
async function damaged() {
  const world = await served(new Cluster({ hosts: 3, timings: { scrubIntervalMs: 20_000 } }));
  const { cluster, manager, runVm } = world;
  await runVm('web', 'host-2', { policy: 'single', hosts: [hostId('host-2')] });
  await cluster.run(4000);
  await manager.stopVm('web', { force: true });
  const bad = cluster.machine('host-2').disk.corrupt(2);
  await cluster.until(() => manager.object('web/disk0').unreadableBytes === 8192, 60_000, 500);
  // In virtual time, because the command would wait in real time.
  const { acceptBlocks } = manager;
  manager.acceptBlocks = async (...request) => {
    const task = await acceptBlocks(...request);
    await cluster.until(() => manager.object('web/disk0').acceptingFrom === undefined, 60_000, 500);
    return task;
  };
  return { ...world, bad, acceptBlocks };
}

it('takes the blocks from a replica, as the warning advises', async () => {
  const { manager, run } = await damaged();
  const advice = 'holdfast disk accept web/disk0 --from HOST';
  expect((await run('cluster status')).out.replace(/\s+/g, ' ')).toContain(advice);
  const refusals = {
    'web/disk0 --from host-3': /no in-sync replica on host-3.*are on host-2/s,
    'web/disk7 --from host-2': /no object "disk7"/,
    'web/disk0': /--from/,
  };
  for (const [words, error] of Object.entries(refusals))
    expect((await run(`disk accept ${words}`)).err).toMatch(error);
  expect(await run('disk accept web/disk0 --from host-2')).toMatchObject({
    status: 0,
    out: expect.stringContaining('Accepted 8 KiB of web/disk0 from host-2. No block is unreadable'),
  });
  expect(manager.status().warnings.map(({ code }) => code)).not.toContain('disk-unreadable');
  expect((await run('disk accept web/disk0 --from host-2')).err).toMatch('no unreadable block');
});

it('asks at a terminal, and says what the drive cannot read either', async () => {
  const { cluster, manager, run, bad } = await damaged();
  const stdin = vi.spyOn(process, 'stdin', 'get');
  onTestFinished(() => stdin.mockRestore());
  function answering(answer: string) {
    const terminal = Object.assign(Readable.from([`${answer}\n`]), { isTTY: true });
    stdin.mockReturnValue(terminal as typeof process.stdin);
    return run('disk accept web/disk0 --from host-2', { errIsTerminal: true });
  }
  expect((await answering('no')).err).toMatch(/cannot be undone.*\(8 KiB\).*was not confirmed/s);
  expect(manager.object('web/disk0').acceptingFrom).toBeUndefined();

  const { file, offset } = bad[0];
  cluster.machine('host-2').disk.fault = (read) =>
    read.kind === 'read' &&
    read.file === file &&
    read.offset <= offset &&
    offset < read.offset + read.bytes
      ? new DiskError('io', 'injected')
      : null;
  expect(await answering('yes')).toMatchObject({
    status: 1,
    out: expect.stringMatching(/Accepted 4 KiB .* Still unreadable: 4 KiB/),
  });
});

it('stops waiting if no host can open the disk, and keeps the decision', async () => {
  const { cluster, manager, run, acceptBlocks } = await damaged();
  const { id } = await acceptBlocks('web', 'disk0', hostId('host-2'));
  cluster.machine('host-2').crash();
  await cluster.run(185_000);
  expect((await manager.tasks.get(id)).error?.message).toMatch('No host has accepted a block');
  expect((await run('object show web/disk0')).out).toMatch(/Accepting from +host-2/);
  expect((await run('cluster status')).out).not.toContain('disk accept');
});

it('takes a disk that cannot be opened because its head file is lost', async () => {
  const { cluster, manager, run, bad } = await damaged();
  const machine = cluster.machine('host-2');
  machine.crash();
  machine.disk.substitute(bad[0].file.replace('.data', '.head'), null);
  await machine.boot();
  await cluster.until(() => manager.object('web/disk0').unreadableBytes > 8192, 60_000, 500);
  expect((await run('cluster status')).out).toMatch(/disk\s+accept/);
  expect((await run('disk accept web/disk0 --from host-2')).out).toContain(
    'No block is unreadable',
  );
});
