// A thin disk on an NFS datastore is a flat file with holes.

import { closeSync, ftruncateSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { localDatastore } from '../../../../src/import/datastore/local.ts';
import { maxRunBytes, runsOf, zeros } from '../../../../src/import/vmware/vmdk-extent.ts';
import { testFolder } from '../run-cli.ts';

it('reads only the parts of a flat file that have data', async () => {
  const [path, sizeBytes] = [join(testFolder(), 'a-flat.vmdk'), 100 * maxRunBytes];
  const file = openSync(path, 'w');
  ftruncateSync(file, sizeBytes);
  for (const at of [4 * maxRunBytes - 1, 50 * maxRunBytes]) writeSync(file, 'a', at);
  closeSync(file);
  const runs = [];
  const extent = { path, sizeBytes, offset: 0, fileOffset: 0, type: 'VMFS' };
  for await (const some of runsOf(localDatastore, extent)) runs.push(...some);
  expect(runs).toHaveLength(100);
  expect(
    runs.filter(({ fileOffset }) => fileOffset !== zeros).map(({ offset }) => offset / maxRunBytes),
  ).toEqual([3, 50]);
});
