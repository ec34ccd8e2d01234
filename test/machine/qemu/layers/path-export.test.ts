// Images at paths are served from the jail, with the files that a guest would get.

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { patience } from '../../../support/guest-conformance.ts';
import { qemuHost } from '../hardware-support.ts';
import { processesWith, tempFolder } from '../support.ts';

test('serves a backing chain, and refuses what it must not read', {
  timeout: patience,
}, async () => {
  const { driver, runDir } = await qemuHost();
  const folder = tempFolder();
  const [path, socket] = [join(folder, 'top'), join(folder, 'socket')];
  const create = (...options: string[]) =>
    execFileSync('qemu-img', ['create', '-f', 'qcow2', ...options, path, '1M']);
  const disk = { name: 'disk0', path, format: 'qcow2' } as const;
  const serve = () =>
    driver.layerFormat!.servePath!({
      disk,
      socket,
      exportName: 'disk0',
      access: 'readBesideGuest',
    });
  const tools = () =>
    processesWith('socket,id=export').filter((pid) =>
      readFileSync(`/proc/${pid}/status`, 'utf8').includes(`PPid:\t${process.pid}\n`),
    );

  writeFileSync(join(folder, 'base'), Buffer.alloc(2 ** 20, 'base'), { mode: 0o600 });
  create('-b', 'base', '-F', 'raw');
  execFileSync('qemu-io', ['-c', 'write 64k 4k', path]);
  const served = await serve();
  expect(tools().map((pid) => statSync(`/proc/${pid}`).uid > 0)).toEqual([true]);
  execFileSync('qemu-img', ['compare', path, `nbd+unix:///disk0?socket=${socket}`]);
  await served.close();

  writeFileSync(join(runDir, 'private'), Buffer.alloc(4096));
  create('-b', join(runDir, 'private'), '-F', 'raw');
  await expect(serve()).rejects.toThrow('guests get no access');
  create('-o', 'cluster_size=1M');
  await expect(serve()).rejects.toThrow('only be read while its VM is off');
  writeFileSync(path, Buffer.alloc(2 ** 20));
  await expect(serve()).rejects.toThrow('qcow2');
  expect(tools()).toEqual([]);
  expect(readdirSync(folder)).toEqual(['base', 'top']);
  expect(readdirSync(runDir).filter((name) => name.startsWith('.tool'))).toEqual([]);
});
