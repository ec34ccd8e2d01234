// The log of handovers in a directory, and the order that it gives to backups.

import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { temporaryFolder } from '../platform/fixture.ts';
import { call, Site, sourceOf } from './fixture.ts';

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

it('lists backups by their positions, and takes a malformed one for absent', async () => {
  const { at } = await Site.create();
  const base = { vm: 'id-of-web', createdAt: 8, position: { handover: 0, sequence: 2 } };
  const names = { origin: 'id-of-web', vm: 'b', cluster: 'test', clusterId: 'c2' };
  const entry = { ...names, number: 1000, kind: 'forced', at: 1, backup: null, base } as const;
  const headers = {
    malformed: { createdAt: 9, position: 'first' },
    base: { createdAt: 8, position: base.position },
    abandoned: { createdAt: 7, position: { handover: 0, sequence: 3 } },
    owner: { createdAt: 6, vm: 'b', position: { handover: 1000, sequence: 1 }, heldUnder: entry },
  };
  for (const [vmName, more] of Object.entries(headers)) {
    const { header, definition } = sourceOf([]);
    await call(at, 'write', {
      header: { ...header, vmName, ...more } as typeof header,
      definition: { ...definition, origin: 'id-of-web' },
      disks: [],
    });
  }
  const { backups } = await call(at, 'list', null);
  expect(backups.map(({ vmName, abandoned }) => [vmName, abandoned === true])).toEqual(
    Object.keys(headers).map((name) => [name, name === 'abandoned']),
  );
  expect([backups[0]!.position, backups[3]!.heldUnder]).toEqual([undefined, entry]);
});
