// An object with very many keys is refused before it is parsed.

import { expect, it } from 'vitest';
import { served } from '../served-cluster.ts';

const objectWith = (length: number) =>
  Object.fromEntries(Array.from({ length }, (_, n) => [`k${n}`, { '\\"}:': 1 }]));

it('counts the keys of each object, but not those in texts or in metadata', async () => {
  const { send, addVm } = await served();
  await addVm('web');
  const patch = async (body: object) =>
    (await send('PATCH /v1/vms/web', JSON.stringify(body))).body;
  expect(await patch(objectWith(4097))).toContain('more than 4096 keys');
  expect(await patch(objectWith(4096))).toContain('Unknown key');
  expect(await patch({ nope: JSON.stringify(objectWith(4097)) })).toContain('Unknown key');
  const changes = [{ vm: 'web', service: 's', key: 'k', value: objectWith(4097) }];
  expect((await send('PUT /v1/metadata', JSON.stringify({ changes }))).status).toBe(200);
});
