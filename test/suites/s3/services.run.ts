// What S3 services do beyond storing objects: errors that pass, the order of versions, sessions, host names and lifecycles.

import dns from 'node:dns';
import aws4 from 'aws4';
import { expect, test, vi } from 'vitest';
import { Bucket } from '../../../src/backup/worker/s3/bucket.ts';
import { Upload } from '../../../src/backup/worker/s3/upload.ts';
import { call, digest, MiB, noise } from '../../machine/backup/fixture.ts';
import { cleanUp } from '../../support/clean-up.ts';
import { idsIn, twoStates, withMinio } from './fixture.ts';
import { clientOf, deleteEverything, type TestBucket } from './minio.ts';
import { proxied } from './proxy.ts';

const newBucket = withMinio();

async function roundTrip(at: TestBucket['at']): Promise<void> {
  const { site, early } = await twoStates();
  await call(at, 'open', { create: true });
  const { id } = await early.backUp(at);
  expect(await site.restored(id, 'disk0', at)).toBe(digest(early.content));
}

test('errors from the first request on are outlasted, except by a trial of new settings', async () => {
  const made = await newBucket();
  // The pauses between six attempts add up to more than the patience of a trial.
  let refusals = 6;
  const at = await proxied(made.at, () => (refusals-- > 0 ? 503 : undefined));
  await expect(call({ ...at, isTrial: true }, 'open', { create: true })).rejects.toThrow('503');
  refusals = 6;
  await roundTrip(at);
  refusals = 6;
  expect(await idsIn(at)).toHaveLength(1);
});

test('the completion of a multipart upload is repeated after an error with the status 200', async () => {
  const made = await newBucket();
  let failures = 2;
  const { s3 } = await proxied(made.at, ({ method, url }) =>
    method === 'POST' && url?.includes('uploadId') && failures-- > 0 ? 'late error' : undefined,
  );
  const bucket = await Bucket.open(clientOf(s3, made.bucket.client.bucket), '');
  const upload = new Upload(bucket, 'id', 'map-0', []);
  await upload.append(noise('map', 19 * MiB));
  await upload.finish();
  expect([failures, (await bucket.find('map-0'))?.current?.sizeBytes]).toEqual([-1, 19 * MiB]);
});

test('a backup is locked, read and kept although older versions lie below its files', async () => {
  const { at, bucket } = await newBucket({ lockDays: 1 });
  const { site, early } = await twoStates();
  await call(at, 'open', { create: true });
  const shadowed = await proxied(at, async ({ method, url }) => {
    const file = /\/(backups\/[^?]+|handovers\/[^?]+)$/.exec(url ?? '')?.[1];
    if (method === 'PUT' && file) await bucket.put(file, Buffer.from('begun earlier'));
    return undefined;
  });
  const { id } = await early.backUp(shadowed);
  const entry = {
    origin: 'vm',
    number: 1,
    kind: 'released',
    vm: 'vm',
    cluster: 'a',
    at: 1,
    backup: id,
  } as const;
  const plain = await newBucket();
  await call(plain.at, 'open', { create: true });
  await call(plain.at, 'addHandover', entry);
  const file = 'handovers/vm.1';
  await bucket.put(file, Buffer.from('begun earlier'));
  await bucket.put(file, (await plain.bucket.get({ file, id: null }, 0, 4096))!);
  expect(await call(at, 'handovers', null)).toMatchObject([entry]);

  expect(await call(at, 'verify', [id])).toMatchObject({ backups: 1, damaged: [] });
  const target = await site.disk(Buffer.alloc(0), early.content.length);
  expect(await call(at, 'restore', { backup: id, targets: [target], salvage: true })).toBeNull();
  expect((await call(at, 'list', 'with locks')).locked).toMatchObject([{ id }]);
  expect((await call(at, 'prune', [id])).locked).toMatchObject([{ id }]);
  await deleteEverything(bucket);
  expect(await site.restored(id, 'disk0', at)).toBe(digest(early.content));
});

test('temporary credentials work, and a token that does not is named', async () => {
  const { at } = await newBucket();
  const { endpoint, region } = at.s3;
  const body = 'Action=AssumeRole&Version=2011-06-15&DurationSeconds=900';
  const { host } = new URL(endpoint);
  const { headers } = aws4.sign({ service: 'sts', region, host, method: 'POST', body }, at.s3);
  const reply = await fetch(endpoint, {
    method: 'POST',
    body,
    headers: headers as Record<string, string>,
  });
  const xml = await reply.text();
  const field = (name: string): string => new RegExp(`<${name}>(.+?)<`).exec(xml)![1]!;
  const s3 = {
    ...at.s3,
    accessKeyId: field('AccessKeyId'),
    secretAccessKey: field('SecretAccessKey'),
    sessionToken: field('SessionToken'),
  };
  await roundTrip({ ...at, s3 });
  await expect(idsIn({ ...at, s3: { ...s3, sessionToken: 'ended' } })).rejects.toThrow(
    'rejects the temporary credentials',
  );
});

test('a bucket is reached by its host name', async () => {
  const { at, bucket } = await newBucket();
  const { lookup } = dns;
  const names = vi
    .spyOn(dns, 'lookup')
    .mockImplementation(((_name: string, options: dns.LookupOptions, done: () => void) =>
      lookup('127.0.0.1', options, done)) as typeof lookup);
  cleanUp(() => names.mockRestore());
  const endpoint = at.s3.endpoint.replace('127.0.0.1', 's3.test');
  await roundTrip({ ...at, s3: { ...at.s3, endpoint, virtualHost: true } });
  const asked = new Set(names.mock.calls.map(([name]) => name));
  expect(asked).toEqual(new Set([`${bucket.client.bucket}.s3.test`]));
  expect(await idsIn(at)).toHaveLength(1);
});

test('the check names the lifecycle rules that expire files of the repository', async () => {
  const { at, bucket } = await newBucket({ lockDays: 0 });
  await call(at, 'open', { create: true });
  const notes = async (where = at) => (await call(where, 'probe', null)).notes;
  expect(await notes()).toEqual([]);
  const expiry = '<Expiration><Days>30</Days></Expiration>';
  const rule = (id: string, filter: string, action = expiry, status = 'Enabled'): string =>
    `<Rule><ID>${id}</ID><Status>${status}</Status><Filter>${filter}</Filter>${action}</Rule>`;
  const rules = [
    rule('all', ''),
    rule('packs', '<Prefix>site/a/packs/</Prefix>'),
    rule('elsewhere', '<Prefix>site/b/</Prefix>'),
    rule('tagged', '<And><Prefix>site/</Prefix><Tag><Key>a</Key><Value>b</Value></Tag></And>'),
    rule('off', '', expiry, 'Disabled'),
    rule(
      'markers',
      '',
      '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>',
    ),
  ];
  const body = Buffer.from(`<LifecycleConfiguration>${rules.join('')}</LifecycleConfiguration>`);
  await bucket.client.send({ method: 'PUT', query: { lifecycle: '' }, body });
  expect((await notes()).map((note) => /"\w+" \w+/.exec(note)?.[0])).toEqual([
    '"all" expires',
    '"packs" expires',
  ]);
  const forbidden = await proxied(at, ({ url }) => (url?.includes('lifecycle') ? 403 : undefined));
  expect(await notes(forbidden)).toEqual([expect.stringContaining('GetLifecycleConfiguration')]);
});
