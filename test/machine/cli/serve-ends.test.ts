// `disk serve` ends when what its clients wrote is durable, and says so where that could not be.

import { once } from 'node:events';
import { request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { HoldfastError } from '../../../src/model/errors.ts';
import { patiently } from '../patience.ts';
import { served } from './served-cluster.ts';

/** The end of the disk's service is the test's, so that it takes real time or fails. */
async function serving(finish: () => Promise<void>, close = async () => {}) {
  const host = await served();
  await host.addVm('web');
  const serveDisk = host.manager.serveDisk.bind(host.manager);
  host.manager.serveDisk = async (...args) => ({ ...(await serveDisk(...args)), close, finish });
  return host;
}

async function interrupted(finish: () => Promise<void>): Promise<{ status: number; err: string }> {
  const { run } = await serving(finish);
  const closed = new AbortController();
  const io = { out: () => void setTimeout(() => closed.abort(), 50), closed: closed.signal };
  const { status, err } = await run('disk serve web/disk0 --socket /x', io);
  return { status, err };
}

it('waits for that when it is interrupted', async () => {
  let isDurable = false;
  const ended = await interrupted(async () => {
    await sleep(300);
    isDurable = true;
  });
  expect({ ...ended, isDurable }).toEqual({ status: 0, err: '', isDurable: true });
});

it('fails where the disk was lost before', async () => {
  const { status, err } = await interrupted(async () => {
    throw new HoldfastError('fenced', 'VM web: another host has taken its lock');
  });
  expect(status).toBe(1);
  expect(err).toContain('another host has taken its lock');
});

it('lets go of a disk that can not be made durable when its reader is gone', async () => {
  const close = vi.fn<() => Promise<void>>(async () => {});
  const { socketPath } = await serving(() => new Promise(() => {}), close);
  const place = { socketPath, path: '/v1/vms/web/disks/disk0/serve', agent: false };
  const headers = { 'content-type': 'application/json' };
  const reader = request({ ...place, method: 'POST', headers }).on('error', () => {});
  reader.end('{"socket":"/x"}');
  await once(reader, 'response');
  const finish = request({ ...place, method: 'DELETE' }).on('error', () => {});
  finish.end();
  await sleep(100);
  expect(close).not.toHaveBeenCalled();
  for (const one of [reader, finish]) one.destroy();
  await vi.waitFor(() => expect(close).toHaveBeenCalled(), patiently);
});
