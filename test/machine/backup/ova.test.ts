// `backup export` of an OVA, with the real worker and no cluster.

import { execFileSync } from 'node:child_process';
import { readdirSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { VmSpec } from '../../../src/model/vm/vm.ts';
import { runCaptured } from '../cli/run-cli.ts';
import { call, MiB, noise, Site, sourceOf } from './fixture.ts';

it('writes the disks of a backup, and no file of a damaged one', async () => {
  const site = await Site.create();
  const disks = [
    await site.disk(noise('a', MiB + 4096)),
    await site.disk(noise('b', MiB), 20 * 2 ** 30, 'disk1'),
  ];
  const described = disks.map(({ name, sizeBytes }) => ({ name, sizeBytes }));
  const definition = {
    name: 'web',
    cpus: 1,
    memoryBytes: 96 * MiB,
    disks: described,
  } as unknown as VmSpec;
  await call(site.at, 'write', { ...sourceOf(disks), definition });
  const exported = (name: string) =>
    runCaptured(['backup', 'export', 'web', join(site.folder, name), '--from', site.at.path]);
  const { status, err } = await exported('web.ova');
  expect(status, err).toBe(0);
  execFileSync('tar', ['xf', 'web.ova'], { cwd: site.folder });
  for (const { name, file } of disks)
    execFileSync('qemu-img', ['compare', file, join(site.folder, `web-${name}.vmdk`)]);

  const files = readdirSync(join(site.at.path, 'packs'), { recursive: true, withFileTypes: true });
  for (const pack of files.filter((one) => one.isFile()))
    truncateSync(join(pack.parentPath, pack.name), 1000);
  expect(await exported('damaged.ova')).toMatchObject({
    status: 1,
    err: expect.stringContaining('is damaged'),
  });
  expect(readdirSync(site.folder).filter((name) => /damaged|partial/.test(name))).toEqual([]);
});
