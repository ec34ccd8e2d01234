// `backup export` reads a bucket without a daemon.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { call } from '../../machine/backup/fixture.ts';
import { twoStates, withMinio } from './fixture.ts';

const newBucket = withMinio();

it("exports a VM's newest backup", async () => {
  const { at } = await newBucket({});
  const { site, early, late } = await twoStates();
  await call(at, 'open', { create: true });
  await early.backUp(at);
  await late.backUp(at);
  const { endpoint, accessKeyId, secretAccessKey } = at.s3;
  const env = {
    PATH: process.env['PATH'],
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
  };
  const file = join(site.folder, 'web.raw');
  const args = ['backup', 'export', 'web', file, '--from', at.path, '--endpoint', endpoint];
  await promisify(execFile)('bin/holdfast', args, { env });
  expect(readFileSync(file).equals(late.content)).toBe(true);
});
