// Images with an object map on a real Ceph: the map is right after a fence and after an interrupted revert, a full pool can
// be freed beside a guest that owns the lock, and a backup after a stop reads only the changes.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readReports } from '../../../src/cli/demo/guest-reports.ts';
import { readStat, signal } from '../../../src/lab/infra/processes.ts';
import { holdfast, run } from '../../../src/lab/program.ts';
import { cephLab, eventually } from '../../e2e/support/ceph-lab.ts';

const lab = cephLab('qemu');
const objectBytes = 2 ** 22;

const cli = (...args: string[]): Promise<string> =>
  run([process.execPath, holdfast, '--socket', lab().cluster.host('h3').socket, ...args]);
const rbdJson = async (...args: string[]) =>
  JSON.parse(await lab().ceph.rbd(...args, '--format', 'json'));

const codes = async () => (await lab().cluster.client.cluster()).warnings.map(({ code }) => code);
/** Until every host has seen that Ceph works again. */
const untilUsable = () =>
  eventually(async () => expect((await codes()).join()).not.toContain('storage-'));

/** `rbd object-map check` compares the map with the objects, and flags one that differs. */
async function expectRightMap(image: string): Promise<void> {
  await lab().ceph.rbd('object-map', 'check', image);
  const { features, flags } = await rbdJson('info', image);
  expect(features).toContain('object-map');
  expect(flags).toEqual([]);
}

async function folder(): Promise<string> {
  const made = await mkdtemp(join(tmpdir(), 'ceph-object-map-'));
  onTestFinished(() => rm(made, { recursive: true, force: true }));
  return made;
}

it('reads only the changes after a stop, unless another program has written', async () => {
  const { ceph, startVm, writes } = lab();
  const id = await startVm('web', 'h1');
  const image = `holdfast-${id}-disk0`;
  const repository = join(await folder(), 'repository');
  const backUp = async () =>
    JSON.parse(await cli('backup', 'create', 'web', '--to', repository, '-o', 'json'));
  const reasons = async () => ((await backUp()).fullReads ?? []).map(({ reason }) => reason);
  expect(await reasons()).toEqual(['first']);
  await writes(id);
  await cli('vm', 'stop', 'web');
  expect(await reasons()).toEqual([]);
  await cli('vm', 'start', 'web', '--on', 'h2');
  await writes(id);
  await cli('vm', 'stop', 'web');
  await cli('vm', 'start', 'web', '--on', 'h1');
  await writes(id);
  expect(await reasons()).toEqual([]);

  await cli('vm', 'stop', 'web');
  expect(await reasons()).toEqual([]);
  const listed = JSON.parse(await cli('backup', 'list', '--from', repository, '-o', 'json'));
  await cli('backup', 'restore', listed.at(-1).id, '--from', repository, '--as', 'copy');
  const copy = `holdfast-${(await lab().cluster.client.vm('copy')).id}-disk0`;
  const files = [image, copy].map((name) => join(repository, '..', name));
  await ceph.rbd('export', image, files[0]!);
  await ceph.rbd('export', copy, files[1]!);
  await run(['cmp', ...files]);

  await ceph.rbd('bench', image, '--io-type', 'write', '--io-total', '4K');
  expect(await reasons()).toEqual(['outside-store']);
  for (const name of ['web', 'copy']) await cli('vm', 'remove', '--purge', name);
});

it("respects Ceph's wish to keep removed images, except for the image of its check", async () => {
  const { ceph, connect } = lab();
  const option = ['client', 'rbd_move_to_trash_on_remove'];
  await ceph.ceph('config', 'set', ...option, 'true');
  onTestFinished(async () => {
    await ceph.ceph('config', 'rm', ...option);
    await ceph.rbd('trash', 'purge');
  });
  const provider = connect();
  await provider.check();
  await provider.create('removed', objectBytes);
  await provider.remove('removed');
  expect(await rbdJson('trash', 'ls', '--all')).toMatchObject([{ name: 'removed' }]);
});

it('reverts an image whose first revert was interrupted', async () => {
  const { ceph, provider } = lab();
  const sizeBytes = 300 * objectBytes;
  await provider.create('reverted', sizeBytes);
  await ceph.rbd('config', 'image', 'set', 'reverted', 'rbd_concurrent_management_ops', '1');
  const first = await provider.open('reverted', { readOnly: false });
  await first.createSnapshot('empty');
  for (let at = 0; at < sizeBytes; at += objectBytes) await first.write(at, Uint8Array.of(1));
  const reader = await provider.open('reverted', { readOnly: true });
  const interrupted = first.rollBack('empty').catch(() => undefined);
  // librbd replaces the map first, and then goes through the objects one by one.
  while ((await reader.allocated(0, sizeBytes)).length > 0);
  await provider.fence({ disks: ['reverted'], clients: [first.client], forMs: 60_000 });
  await interrupted;
  await first.close().catch(() => undefined);

  const second = await provider.open('reverted', { readOnly: false });
  await second.rollBack('empty');
  await second.close();
  // A client without the lock reads the objects themselves.
  expect([...(await reader.read(sizeBytes - objectBytes, 1))]).toEqual([0]);
  await reader.close();
  await expectRightMap('reverted');
  expect(await provider.getMetadata('reverted', 'holdfast.')).toEqual({});
});

it('frees a snapshot in a full pool beside the owner of the lock, and keeps what a clone needs', async () => {
  const { ceph, provider, startVm, writes } = lab();
  const id = await startVm('full', 'h1', { disks: [{ sizeBytes: 2 ** 24, storage: 'ceph' }] });
  const image = `holdfast-${id}-disk0`;
  for (const name of ['cloned', 'plain']) await cli('snapshot', 'create', 'full', name);
  const [cloned] = await provider.snapshots(image);
  await provider.clone(image, cloned!, 'child');
  const files = [join(await folder(), 'before'), join(await folder(), 'after')] as const;
  await ceph.rbd('export', 'child', files[0]);
  await writes(id);
  const quota = (bytes: number) =>
    ceph.ceph('osd', 'pool', 'set-quota', ceph.pool, 'max_bytes', String(bytes));
  await quota(4096);
  await eventually(async () => expect(await codes()).toContain('storage-unavailable'));
  const [kept, plain] = await rbdJson('snap', 'ls', image);
  const { block_name_prefix: prefix } = await rbdJson('info', image);
  const withData = async () => {
    const said = await ceph.rados('listsnaps', `${prefix}.${'0'.repeat(16)}`, '--format', 'json');
    return JSON.parse(said).clones.flatMap(({ snapshots }) => snapshots.map(({ id }) => id));
  };
  expect(await withData()).toEqual([kept.id, plain.id]);
  for (const name of ['cloned', 'plain']) await cli('snapshot', 'remove', 'full', name);
  expect(await provider.snapshots(image)).toEqual([]);
  await eventually(async () => expect(await withData()).toEqual([kept.id]));

  await quota(0);
  await untilUsable();
  await writes(id);
  await cli('snapshot', 'create', 'full', 'later');
  await cli('snapshot', 'remove', 'full', 'later');
  expect(await rbdJson('snap', 'ls', '--all', image)).toHaveLength(1);
  await ceph.rbd('export', 'child', files[1]);
  await run(['cmp', ...files]);
  await cli('vm', 'stop', 'full');
  await expectRightMap(image);
  await cli('vm', 'remove', '--purge', 'full');
  await provider.remove('child');
  expect(await rbdJson('trash', 'ls', '--all')).toEqual([]);
});

it('keeps a linked clone until the silent guest of its parent has reconnected', async () => {
  const { ceph, provider, startVm, writes } = lab();
  const id = await startVm('waiting', 'h1', { protected: false });
  const image = `holdfast-${id}-disk0`;
  await cli('vm', 'clone', 'waiting', 'child');
  const child = `holdfast-${(await lab().cluster.client.vm('child')).id}-disk0`;
  await writes(id);
  const [{ address }] = await rbdJson('lock', 'ls', image);
  expect(await provider.silentParentOwner(child)).toBeNull();
  await ceph.cut('h1');
  try {
    await eventually(async () => expect(await provider.silentParentOwner(child)).toBe(address));
    await expect(cli('disk', 'flatten', 'child/disk0')).rejects.toThrow('not yet reconnected');
    await expect(cli('vm', 'remove', '--purge', 'child')).rejects.toThrow('not yet reconnected');
    expect(await rbdJson('lock', 'ls', image)).toMatchObject([{ address }]);
  } finally {
    await ceph.reconnect('h1');
  }
  await untilUsable();
  await writes(id);
  await eventually(async () => expect(await provider.list()).not.toContain(child));
  await writes(id);
  await cli('vm', 'stop', 'waiting');
});

it('does not blocklist a silent guest whose lock another program breaks', async () => {
  const { ceph, startVm } = lab();
  const id = await startVm('silent', 'h1', { protected: false });
  const image = `holdfast-${id}-disk0`;
  const [{ address }] = await rbdJson('lock', 'ls', image);
  await ceph.cut('h1');
  // The command waits until the guest's watch has expired.
  try {
    await ceph.rbd('snap', 'create', `${image}@tool`);
  } finally {
    await ceph.reconnect('h1');
  }
  expect(await ceph.ceph('osd', 'blocklist', 'ls')).not.toContain(address);
  await eventually(async () => expect(await ceph.rbd('status', image)).toContain(address));
  // librbd does not always resume the guest's writes after that (docs/reference/failures.md).
  await cli('vm', 'stop', 'silent', '--force');
  await untilUsable();
});

it("breaks a dead client's lock of an adopted image without an error, and migrates its guest", async () => {
  const { ceph, provider, startVm, writes } = lab();
  await ceph.rbd('create', 'adopted', '--size', '16M');
  const dead = await provider.open('adopted', { readOnly: false });
  await dead.write(0, Uint8Array.of(0));
  // That ends its watch and leaves its lock, as the first step of a migration's fence does.
  await ceph.ceph('osd', 'blocklist', 'add', dead.client);
  await eventually(async () => expect(await provider.silentOwner('adopted')).toBe(dead.client));
  const next = await provider.open('adopted', { readOnly: false });
  await next.write(0, Uint8Array.of(0));
  await next.close();
  await dead.close().catch(() => undefined);

  await ceph.rbd('create', 'reserved', '--size', '16M', '--image-feature', 'layering');
  await ceph.rbd('lock', 'add', 'reserved', 'by-an-admin');
  expect(await provider.silentOwner('reserved')).toBeNull();

  const id = await startVm('old', 'h1', { disks: [{ image: 'adopted', storage: 'ceph' }] });
  await cli('vm', 'migrate', 'old', '--to', 'h2');
  expect(await writes(id, 'h1')).toBe('h2');
  expect((await readReports([lab().cluster.host('h2').runDir], id)).reads).toEqual([]);
  await cli('vm', 'stop', 'old');
});

it('turns the caches off in the configuration of a new image, which prevails over that of its pool', async () => {
  const { provider } = lab();
  await provider.create('uncached', objectBytes);
  expect(await rbdJson('config', 'image', 'list', 'uncached')).toEqual(
    expect.arrayContaining([
      { name: 'rbd_cache', value: 'false', source: 'image' },
      { name: 'rbd_persistent_cache_mode', value: 'disabled', source: 'image' },
    ]),
  );
});

it('fences a frozen writer of a linked clone, and leaves its object map right', async () => {
  const { cluster, ceph, startVm, writes, lastWrote } = lab();
  await startVm('parent', 'h3');
  await cli('vm', 'stop', 'parent');
  await cli('vm', 'clone', 'parent', 'linked');
  await cli('vm', 'start', 'linked', '--on', 'h1');
  const { id } = await cluster.client.vm('linked');
  const image = `holdfast-${id}-disk0`;
  expect(await rbdJson('info', image)).toHaveProperty('parent');
  await writes(id);
  await eventually(async () =>
    expect((await cluster.client.vm(id)).protection.status).toBe('protected'),
  );
  const [{ address: frozen }] = await rbdJson('lock', 'ls', image);
  const h1 = cluster.host('h1');
  const pid = h1.guestOf(id)!;
  signal(readStat(pid)!.parent, 'SIGSTOP');
  signal(pid, 'SIGSTOP');
  h1.stopDaemon();
  const next = cluster.host(await writes(id, 'h1'));
  const before = await lastWrote(id, 'h1');

  signal(pid, 'SIGCONT');
  for (let round = 0; round < 10; round++) await writes(id, 'h1');
  // A write that Ceph had taken before the freeze may still be reported.
  expect(await lastWrote(id, 'h1')).toBeLessThanOrEqual(before + 1);
  expect(await ceph.ceph('osd', 'blocklist', 'ls')).toContain(frozen);
  expect(await rbdJson('lock', 'ls', image)).not.toMatchObject([{ address: frozen }]);
  const { reads, damage } = await readReports([next.runDir], id);
  expect(damage).toEqual([]);
  expect(reads.at(-1)).toBeGreaterThanOrEqual(before);
  await cli('vm', 'stop', 'linked');
  await expectRightMap(image);
});
