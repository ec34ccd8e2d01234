// What a qualification does on a real machine's devices.

import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { machineTests } from '../../../src/daemon/qualification/machine-tests.ts';
import { identityFile } from '../../../src/ports/device.ts';
import { temporaryFolder } from './fixture.ts';

async function host() {
  const [dataDir, device] = [await temporaryFolder(), await temporaryFolder()];
  await mkdir(join(dataDir, 'store'));
  await writeFile(join(device, identityFile), '');
  return {
    dataDir,
    device,
    tests: machineTests({ file: '', dataDir, devices: [{ path: device }] }),
  };
}

it('measures a device, and leaves no file', async () => {
  const { tests, device } = await host();
  const speed = await tests.measureDevice(device);
  expect(Object.values(speed).filter((it) => it > 0 && it < Infinity)).toHaveLength(5);
  expect(await readdir(device)).toEqual([identityFile]);
});

it('finds and removes the files of one run', async () => {
  const { tests, device, dataDir } = await host();
  for (const name of ['main', device]) {
    const file = await tests.openFile('h1.a', name, true);
    await file.write(2, Uint8Array.of(7));
    expect(await file.read(1, 4)).toEqual(Uint8Array.of(0, 7, 0, 0));
    await file.close();
  }
  await mkdir(join(tests.repositoryPath('h1.b'), 'chunks'), { recursive: true });
  await writeFile(join(device, 'qualify-h1.html'), 'a report of the user');
  expect((await tests.leftovers()).toSorted()).toEqual(['h1.a', 'h1.b']);
  await tests.remove('h1.a');
  await tests.remove('/../store');
  expect(await tests.leftovers()).toEqual(['h1.b']);
  await tests.remove('h1.b');
  expect(await readdir(dataDir, { recursive: true })).toEqual(['store']);
});

it('tells a missing file from a device that is not mounted, and uses no other folder', async () => {
  const { tests, device, dataDir } = await host();
  expect(await tests.openFile('h1.a', device, false)).toBeNull();
  await rm(join(device, identityFile));
  await expect(tests.openFile('h1.a', device, false)).rejects.toThrow('ENOENT');
  await expect(tests.measureDevice(device)).rejects.toThrow('ENOENT');
  await expect(tests.openFile('h1.a', dataDir, true)).rejects.toThrow('is no device');
});
