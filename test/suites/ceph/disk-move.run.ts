// A QEMU guest keeps writing while its disk moves between the built-in store, Ceph and a file.

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readReports } from '../../../src/cli/demo/guest-reports.ts';
import { holdfast, run } from '../../../src/lab/program.ts';
import { hasTaskEnded } from '../../../src/model/operations/task.ts';
import type { RbdDisk } from '../../../src/model/vm/rbd-disk.ts';
import { cephLab, eventually } from '../../e2e/support/ceph-lab.ts';

const lab = cephLab('qemu');
const place = { vm: 'web', disk: 'disk0' };
let folder = '';
let id = '';

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'disk-move-'));
});
afterAll(() => rm(folder, { recursive: true, force: true }));

const ended = (task: string) =>
  eventually(async () => {
    const now = await lab().cluster.client.call('GET /v1/tasks/:id', { id: task });
    expect(hasTaskEnded(now)).toBe(true);
    return now;
  });

/** Checks that the same guest writes afterwards. */
async function move(to: string): Promise<void> {
  const { cluster, writes } = lab();
  const host = cluster.host(await writes(id));
  const guest = host.guestOf(id);
  const task = await cluster.client.call('POST /v1/vms/:vm/disks/:disk/move', {
    ...place,
    body: { to },
  });
  expect(await ended(task.id)).toMatchObject({ state: 'succeeded', error: null });
  await writes(id);
  expect(host.guestOf(id)).toBe(guest);
}

async function restartDaemon(): Promise<void> {
  const { cluster, writes } = lab();
  const host = cluster.host(await writes(id));
  const guest = host.guestOf(id);
  await host.client.call('POST /v1/host/prepare-restart', { body: { forMs: 120_000 } });
  host.stopDaemon();
  await eventually(async () => expect(host.daemon).toBeNull());
  cluster.startDaemon(host);
  await eventually(() => host.client.cluster());
  await writes(id);
  await writes(id);
  expect(host.guestOf(id)).toBe(guest);
}

/** A new guest reads the last write of the former from the disk that the record names. */
async function expectNoLostWrite(): Promise<void> {
  const { cluster, writes, lastWrote } = lab();
  const name = await writes(id);
  const acknowledged = await lastWrote(id, name);
  await cluster.client.call('POST /v1/vms/:vm/stop', { vm: id, body: { force: true } });
  await eventually(() =>
    cluster.client.call('POST /v1/vms/:vm/start', { vm: id, body: { on: name } }),
  );
  await writes(id);
  const { reads } = await readReports([cluster.host(name).runDir], id);
  expect(reads.at(-1)).toBeGreaterThanOrEqual(acknowledged);
}

const objects = async () => (await lab().cluster.client.call('GET /v1/objects')).length;

it('moves a disk from the store to Ceph, to a file and back, and leaves nothing behind', async () => {
  const { cluster, provider, startVm } = lab();
  id = await startVm('web', 'h2', { disks: [{ sizeBytes: 2 ** 24, storage: 'builtin' }] });
  await move('ceph');
  expect([(await provider.list()).length, await objects()]).toEqual([1, 1]);
  await restartDaemon();
  const file = join(folder, 'web.raw');
  await move(file);
  expect([await provider.list(), readdirSync(folder)]).toEqual([[], ['web.raw']]);
  const cli = [
    process.execPath,
    holdfast,
    '--socket',
    cluster.host('h1').socket,
    'disk',
    'move',
    'web/disk0',
  ];
  expect(await run([...cli, '--to', 'builtin'])).toBe('Moved web/disk0 to builtin.\n');
  expect([await objects(), existsSync(file)]).toEqual([2, true]);
  await restartDaemon();
  await expectNoLostWrite();
});

it('keeps the disk after a cancellation, and never touches an existing file', async () => {
  const { cluster, provider, writes } = lab();
  const taken = join(folder, 'taken.raw');
  writeFileSync(taken, 'mine');
  const refused = await ended(
    (
      await cluster.client.call('POST /v1/vms/:vm/disks/:disk/move', {
        ...place,
        body: { to: taken },
      })
    ).id,
  );
  expect(refused.error?.message).toContain('File exists');
  expect(readFileSync(taken, 'utf8')).toBe('mine');
  const task = await cluster.client.call('POST /v1/vms/:vm/disks/:disk/move', {
    ...place,
    body: { to: 'ceph' },
  });
  await cluster.client.call('POST /v1/tasks/:id/cancel', { id: task.id });
  expect((await ended(task.id)).state).toBe('cancelled');
  await writes(id);
  expect([await provider.list(), readdirSync(folder).sort()]).toEqual([
    [],
    ['taken.raw', 'web.raw'],
  ]);
});

it('lets a guest whose disk is relayed wait for a full pool', async () => {
  const { cluster, ceph, writes, lastWrote } = lab();
  await move('ceph');
  const host = cluster.host(await writes(id));
  const guest = host.guestOf(id);
  await ceph.setFull(true);
  try {
    await eventually(async () => {
      const before = await lastWrote(id, host.name);
      await delay(3000);
      expect(await lastWrote(id, host.name)).toBe(before);
    });
  } finally {
    await ceph.setFull(false);
  }
  await writes(id);
  expect(host.guestOf(id)).toBe(guest);
  // The guest writes again before each host's probe has found that the pool has room.
  await eventually(async () => {
    for (const { client } of cluster.hosts) {
      const { hosts } = await client.call('GET /v1/storages/:storage', { storage: 'ceph' });
      expect(hosts.filter(({ state }) => state !== 'ok')).toEqual([]);
    }
  });
});

it('keeps a guest whose disk is relayed when the storage is changed', async () => {
  const { cluster, ceph, provider, writes } = lab();
  const host = cluster.host(await writes(id));
  const guest = host.guestOf(id);
  const [{ image }] = (await cluster.client.vm(id)).spec.disks as RbdDisk[];
  const [former] = await provider.clients(image);
  const body = { conf: `${ceph.confText}\n[client]\nrbd_default_order = 22\n` };
  await cluster.client.call('PATCH /v1/storages/:storage', { storage: 'ceph', body });
  await eventually(async () => expect(await ceph.ceph('osd', 'blocklist', 'ls')).toContain(former));
  await writes(id);
  expect(host.guestOf(id)).toBe(guest);
});

it('migrates a guest whose disk is relayed, and moves an image that QEMU has open', async () => {
  const { cluster, provider, writes } = lab();
  await cluster.client.call('POST /v1/vms/:vm/migrate', { vm: id, body: { to: 'h3' } });
  expect(await writes(id, 'h2')).toBe('h3');
  await move('builtin');
  await eventually(async () => expect(await provider.list()).toEqual([]));
  await expectNoLostWrite();
});
