// The log of handovers in a directory.

import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { temporaryFolder } from '../fixture.ts';
import { call } from './fixture.ts';

it('gives each number to one writer, survives a prune, and confines damage to one VM', async () => {
  const at = { path: await temporaryFolder(), key: btoa('correct horse battery staple') };
  await call(at, 'open', { create: true });
  const entry = {
    origin: 'a',
    number: 10,
    kind: 'forced',
    vm: 'b',
    cluster: 'basement',
    at: 1,
    backup: null,
  } as const;
  for (const change of [{}, { number: 9 }, { origin: 'z' }])
    await call(at, 'addHandover', { ...entry, ...change });
  expect(await call(at, 'addHandover', { ...entry, vm: 'c' })).toEqual(entry);
  await expect(call(at, 'addHandover', { ...entry, origin: 'a/b' })).rejects.toThrow('cannot name');
  expect(readFileSync(`${at.path}/handovers/a.10`, 'latin1')).not.toContain('basement');
  writeFileSync(`${at.path}/handovers/z.10`, 'torn');
  await call(at, 'prune', []);
  expect(await call(at, 'handovers', null)).toMatchObject([
    entry,
    { origin: 'z', kind: 'damaged' },
  ]);
});
