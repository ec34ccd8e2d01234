// A repository in a bucket does what one in a directory does, also when requests fail.

import { expect, test, vi } from 'vitest';
import { createBackupRepositories } from '../../../src/backup/repositories.ts';
import { removeIncoming, Upload } from '../../../src/backup/worker/s3/upload.ts';
import { call, digest, MiB, noise, sourceOf } from '../../machine/backup/fixture.ts';
import { cleanUp } from '../../support/clean-up.ts';
import { filesIn, idsIn, twoStates, withMinio } from './fixture.ts';
import { type Fault, proxied } from './proxy.ts';

const newBucket = withMinio();

test('encrypted backups share data, and are restored with few requests', async () => {
  const made = await newBucket();
  const at = {
    ...made.at,
    path: `${made.at.path}/ü +(x)`,
    key: btoa('correct horse battery staple'),
  };
  const { site, early } = await twoStates(18 * MiB);
  await call(at, 'open', { create: true });
  const first = await early.backUp(at);
  const { disk, content } = await site.changed(early.content, first.id, [
    'write 8k 4k',
    'write 20M 1M',
  ]);
  const second = await call(at, 'write', sourceOf([disk]));
  expect(second.storedBytes).toBeLessThan(MiB / 4);
  await call(at, 'prune', [first.id]);
  let requests = 0;
  const counted = await proxied(at, () => void requests++);
  expect(await site.restored(second.id, 'disk0', counted)).toBe(digest(content));
  expect(requests).toBeLessThan(50);
  expect((await call(at, 'prune', [second.id])).freedBytes).toBeGreaterThan(36 * MiB);
  expect(await filesIn(made)).toEqual(['ü +(x)/repository.json']);
});

test('damage is noted and not reused, but a failing server is not damage', async () => {
  const { at, bucket } = await newBucket();
  const { site, early } = await twoStates();
  await call(at, 'open', { create: true });
  const { id } = await early.backUp(at);
  const failing = await proxied(at, ({ url }) => (url?.includes('/packs/') ? 404 : undefined));
  await expect(call(failing, 'verify', [id])).rejects.toMatchObject({
    code: 'repository-unusable',
  });
  expect((await call(at, 'read', id)).backup.damaged).toBe(false);
  const [pack] = (await bucket.list('packs/')).values();
  await bucket.put(pack!.file, Buffer.alloc(pack!.current!.sizeBytes));
  expect((await call(at, 'verify', [id])).damaged).toEqual([id]);
  expect((await call(at, 'list', null)).backups).toMatchObject([{ damaged: true }]);
  const next = await early.backUp(at);
  await bucket.put(`backups/${next.id}/packs`, Buffer.alloc(0));
  await expect(call(at, 'prune', [id])).rejects.toThrow('No space can be freed');
  expect(await site.restored(next.id, 'disk0', at)).toBe(digest(early.content));
  await call(at, 'prune', [next.id]);
  expect(await filesIn({ bucket })).toEqual(['repository.json']);
});

test('a backup stores anew what has rotted in a locked pack', async () => {
  const { at, bucket } = await newBucket({ lockDays: 1 });
  const { site, early } = await twoStates();
  await call(at, 'open', { create: true });
  const { id } = await early.backUp(at);
  const [pack] = (await bucket.list('packs/')).keys();
  const rotten = await proxied(at, ({ method, url }) =>
    method === 'GET' && url?.includes(pack!) ? 'rot' : undefined,
  );
  const next = await early.backUp(rotten);
  expect(next.avoidedDamage).toContain(pack);
  expect((await call(at, 'read', id)).backup.damaged).toBe(true);
  expect(await site.restored(next.id, 'disk0', rotten)).toBe(digest(early.content));
});

test.each<Fault>([503, 'lose reply', 'cut reply'])(
  'each request may fail once: %s',
  async (fault) => {
    const made = await newBucket({ lockDays: 0 });
    const { site, early } = await twoStates();
    const failed = new Set<string>();
    const at = await proxied(made.at, ({ method, url }) => {
      if (failed.delete(`${method} ${url}`)) return undefined;
      failed.add(`${method} ${url}`);
      return fault;
    });
    await call(at, 'open', { create: true });
    const { id } = await early.backUp(at);
    expect(await site.restored(id, 'disk0', at)).toBe(digest(early.content));
    await call(at, 'prune', [id]);
    expect(await filesIn(made)).toEqual(['repository.json']);
  },
);

test('a wrong endpoint, key, bucket or region is named, and leaves nothing', async () => {
  const { at, bucket } = await newBucket();
  const create = (s3: object, path = at.path) =>
    call({ ...at, path, s3: { ...at.s3, ...s3 }, isTrial: true }, 'open', { create: true });
  const causes: [object, string][] = [
    [{ endpoint: at.s3.endpoint.replace('.1:', '.2:') }, 'refuses the connection'],
    [{ endpoint: at.s3.endpoint.replace('http', 'https') }, 'does not speak TLS'],
    [(await proxied(at, () => 200)).s3, 'does not answer as an S3 server'],
    [{ accessKeyId: 'wrong' }, 'does not know the access key id'],
    [{ secretAccessKey: 'wrong' }, 'rejects the secret access key'],
    [{ region: 'eu-west-1' }, 'is in the region us-east-1'],
    [{ lockDays: 1 }, 'has no Object Lock'],
  ];
  for (const [s3, text] of causes) await expect.soft(create(s3)).rejects.toThrow(text);
  await expect(create({}, 's3://nothing/a')).rejects.toThrow('has no bucket nothing');
  expect(await filesIn({ bucket })).toEqual([]);
  await bucket.put('letter', Buffer.from('x'));
  await expect(create({})).rejects.toThrow('neither empty nor a repository');
});

test("a host with a wrong clock works by the server's, but locks nothing if they are days apart", async () => {
  const { at } = await newBucket({ lockDays: 1 });
  const { site, early } = await twoStates();
  const startMs = Date.now();
  cleanUp(() => vi.useRealTimers());
  vi.useFakeTimers({ toFake: ['Date'], now: startMs + 7_200_000, shouldAdvanceTime: true });
  await call(at, 'open', { create: true });
  const { id } = await call(at, 'write', sourceOf([early.disk]), () => call(at, 'prune', []));
  const { locked } = await call(at, 'prune', [id]);
  expect(Math.round((locked![0]!.until - startMs) / 3_600_000)).toBe(24);
  const wrongKey = { ...at, s3: { ...at.s3, secretAccessKey: 'wrong' } };
  await expect(call(wrongKey, 'list', null)).rejects.toThrow('rejects the secret access key');
  vi.setSystemTime(startMs - 3 * 86_400_000);
  await expect(early.backUp(at)).rejects.toThrow('72 hours behind');
  expect(await site.restored(id, 'disk0', at)).toBe(digest(early.content));
});

test('a server that never answers is given up', async () => {
  const hung = await proxied((await newBucket()).at, () => new Promise(() => {}));
  await expect(call(hung, 'list', null)).rejects.toThrow('no answer for 15 s');
});

test('a backup that is cancelled while the server hangs leaves nothing, even with Object Lock', async () => {
  const made = await newBucket({ lockDays: 1 });
  const { early } = await twoStates();
  await call(made.at, 'open', { create: true });
  const at = await proxied(made.at, ({ method, url }) =>
    method === 'PUT' && url?.endsWith('/packs') ? new Promise(() => job.cancel()) : undefined,
  );
  const job = createBackupRepositories({ cancelMs: 60_000 }).write(
    at,
    sourceOf([early.disk]),
    () => {},
  );
  await expect(job.done).rejects.toMatchObject({ code: 'stopped' });
  expect(await filesIn(made)).toEqual(['repository.json']);
});

test('the bandwidth limit holds in both directions', async () => {
  const at = { ...(await newBucket()).at, maxBytesPerSecond: MiB };
  const { early } = await twoStates(MiB);
  await call(at, 'open', { create: true });
  for (const work of [() => early.backUp(at), async () => call(at, 'verify', await idsIn(at))]) {
    const begunMs = performance.now();
    await work();
    expect(performance.now() - begunMs).toBeGreaterThan(1800);
  }
  expect((await call(at, 'list', null)).backups).toMatchObject([{ damaged: false }]);
});

test.each([{}, { lockDays: 0 }])('a listing has all its pages: %o', async (options) => {
  const { bucket } = await newBucket(options);
  for (const size of [1, 2, 3])
    for (const file of 'abcde') await bucket.put(file, Buffer.alloc(size));
  const whole = await bucket.list('');
  const send = bucket.client.send.bind(bucket.client);
  const pages = vi
    .spyOn(bucket.client, 'send')
    .mockImplementation((request) =>
      send({ ...request, query: { ...request.query, 'max-keys': '2' } }),
    );
  expect(await bucket.list('')).toEqual(whole);
  expect(pages).toHaveBeenCalledTimes(bucket.isVersioned ? 8 : 3);
});

test('a large map is uploaded in parts, which are dropped if it is never finished', async () => {
  const { bucket } = await newBucket({ lockDays: 0 });
  const data = noise('map', 19 * MiB);
  const uploads = ['map-0', 'map-1'].map((file) => new Upload(bucket, 'id', file, []));
  for (const upload of uploads) await upload.append(data);
  await uploads[0]!.finish();
  for (const object of (await bucket.list('incoming/')).values())
    await removeIncoming(bucket, object);
  await expect(uploads[1]!.finish()).rejects.toThrow('NoSuchUpload');
  expect(await filesIn({ bucket })).toEqual(['map-0']);
  expect(digest((await bucket.get({ file: 'map-0', id: null }, 0, 20 * MiB))!)).toBe(digest(data));
});
