// The server stops answering in the middle of the backup of a QEMU guest that writes.

import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';
import { cleanUp } from '../../support/clean-up.ts';
import { addCommand, withMinio } from './fixture.ts';
import { proxied } from './proxy.ts';

const newBucket = withMinio();
const host = 'host-1';

test('the guest goes on, and the backup can be cancelled, or ends when the server is back', async () => {
  const cluster = new RealCluster();
  cleanUp(() => cluster.end());
  const ask = (...args: string[]) => cluster.ask(host, ...args);
  const server = { state: 'up' as 'up' | 'hangs at a pack' | 'hung' };
  const at = await proxied((await newBucket()).at, ({ method, url }) => {
    if (server.state === 'hangs at a pack' && method === 'PUT' && url?.includes('/packs/'))
      server.state = 'hung';
    return server.state === 'hung' ? new Promise(() => {}) : undefined;
  });
  await cluster.start(1);
  await ask(...addCommand(at, cluster.folder));
  // More than the worker buffers, so that it is still reading the disks when the server hangs.
  const image = join(cluster.folder, 'data.raw');
  writeFileSync(image, randomBytes(96 * 2 ** 20));
  const disks = ['--disk=8MiB', `--disk=from=${image},format=raw`];
  await ask('vm', 'create', 'db', '--memory=96MiB', '--boot=counter', '--policy=single', ...disks);
  await ask('vm', 'start', 'db');
  const api = cluster.api(host);
  const { id } = await api.vm('db');

  async function guestWrites(): Promise<void> {
    const { wrote } = cluster.reports(host, id);
    await until('the guest writes', () => cluster.reports(host, id).wrote > wrote + 5);
  }
  async function hungBackup(then: (task: string) => unknown) {
    server.state = 'hangs at a pack';
    const task = await api.call('POST /v1/vms/:vm/backups', {
      vm: 'db',
      body: { repository: 'offsite' },
    });
    await until('the server hangs', () => server.state === 'hung');
    await guestWrites();
    expect((await api.task(task)).endedAt).toBeNull();
    await then(task.id);
    await until('the backup ends', async () => (await api.task(task)).endedAt !== null);
    await guestWrites();
    return api.task(task);
  }

  await guestWrites();
  const cancelled = await hungBackup((task) => api.call('POST /v1/tasks/:id/cancel', { id: task }));
  expect(cancelled.state).toBe('cancelled');
  // The requests that hang are never answered, so the worker has to repeat them.
  expect((await hungBackup(() => (server.state = 'up'))).error).toBeNull();
  expect(await cluster.json(host, 'backup', 'list', '--from=offsite')).toHaveLength(1);
  await ask('backup', 'verify', '--from=offsite');
  expect(cluster.reports(host, id).boots).toBe(1);
  expect(cluster.said(host, id)).not.toMatch(/^holdfast: (error|verify bad)/m);
});
