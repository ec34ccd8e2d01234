// Interrupted backups in a bucket, and what a job's night costs for each VM.

import { expect, test } from 'vitest';
import { stalledAt, untilReusable } from '../../machine/backup/attempts.ts';
import { call, digest, MiB, noise, Site, sourceOf } from '../../machine/backup/fixture.ts';
import { temporaryFolder } from '../../machine/platform/fixture.ts';
import { filesIn, withMinio } from './fixture.ts';
import { deleteEverything } from './minio.ts';
import { proxied } from './proxy.ts';

const newBucket = withMinio();
const content = noise('a', 32 * MiB);
const hourMs = 3_600_000;

async function prepare(options = {}, key = {}) {
  const made = await newBucket(options);
  const [at, bucket] = [{ ...made.at, ...key }, made.bucket];
  await call(at, 'open', { create: true });
  const site = new Site(await temporaryFolder(), false);
  const disk = await site.disk(content);
  async function backUp(vm = 'web') {
    let sentBytes = 0;
    const counted = await proxied(
      at,
      ({ headers }) => void (sentBytes += Number(headers['content-length'] ?? 0)),
    );
    return { ...(await call(counted, 'write', sourceOf([disk], vm))), sentBytes };
  }
  async function stall() {
    const stalled = await stalledAt(at, sourceOf([disk]), 0.75);
    await untilReusable(at, 17 * MiB);
    return stalled;
  }
  const later = (hours: number) => proxied(at, () => undefined, hours * hourMs);
  return { at, bucket, site, backUp, stall, later };
}

test.each([
  { options: {}, key: {} },
  { options: { lockDays: 1 }, key: { key: btoa('correct horse battery staple') } },
])('after a death at 75% it sends at most half: $options', async ({ options, key }) => {
  const { at, bucket, site, backUp, stall, later } = await prepare(options, key);
  const dead = await stall();
  expect(await call(await later(35), 'prune', [])).toEqual({ freedBytes: 0, resumable: 1 });
  const rest = await backUp();
  expect(rest.sentBytes).toBeLessThanOrEqual(content.length / 2);
  await dead.cancel();
  await call(await later(37), 'prune', []);
  expect(await filesIn({ bucket })).not.toContainEqual(expect.stringContaining('incoming/'));
  if ('lockDays' in options) await deleteEverything(bucket);
  expect((await call(at, 'listVm', rest.vm)).backups).toMatchObject([{ id: rest.id }]);
  expect(await site.restored(rest.id, 'disk0', at)).toBe(digest(content));
});

test('a pack that was replaced is stored again, and the first attempt may still finish', async () => {
  const { at, bucket, site, backUp, stall } = await prepare();
  const first = await stall();
  const before = await bucket.list('packs/');
  const originals = new Map<string, Buffer>();
  for (const { file, current } of before.values()) {
    originals.set(file, (await bucket.get(current!, 0, current!.sizeBytes))!);
    await bucket.put(file, Buffer.alloc(current!.sizeBytes));
  }
  const second = await backUp();
  expect(await site.restored(second.id, 'disk0', at)).toBe(digest(content));
  for (const [file, data] of originals) await bucket.put(file, data);
  const late = await first.resume();
  expect(await call(at, 'verify', [late.id])).toMatchObject({ backups: 1, damaged: [] });
});

test('a prune removes what nobody has come back for', async () => {
  const { at, bucket, stall, later } = await prepare({ lockDays: 0 });
  await (await stall()).cancel();
  expect((await call(await later(37), 'prune', [])).freedBytes).toBeGreaterThan(8 * MiB);
  expect(await filesIn({ bucket })).toEqual(['repository.json']);
  await (await stall()).cancel();
  await call(at, 'pruneInterrupted', []);
  expect(await filesIn({ bucket })).toEqual(['repository.json']);
});

test("the requests for one VM's night do not grow with the other VMs' backups", async () => {
  const { at, bucket } = await newBucket({ lockDays: 0 });
  await call(at, 'open', { create: true });
  let requests = 0;
  const counted = await proxied(at, () => void requests++);
  async function night(): Promise<number> {
    requests = 0;
    const { vm } = await call(counted, 'write', sourceOf([]));
    const [oldest] = (await call(counted, 'listVm', vm)).backups;
    await call(counted, 'withdraw', [oldest!.id]);
    const total = requests;
    await call(at, 'prune', []);
    return total;
  }
  await call(at, 'write', sourceOf([]));
  const counts: number[] = [];
  for (const round of [0, 1]) {
    await Promise.all(
      Array.from({ length: 40 }, (_, vm) => call(at, 'write', sourceOf([], `${round}-${vm}`))),
    );
    await bucket.remove(await bucket.find('catalog'));
    await call(at, 'listVm', 'any');
    counts.push(await night());
  }
  expect(counts[1]).toBe(counts[0]);
  expect(counts[0]).toBeLessThanOrEqual(40);
});
