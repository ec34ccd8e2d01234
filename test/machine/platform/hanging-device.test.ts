// A device that hangs answers nothing, and does not fail either. Here it is a file that another process shows, which
// stands still.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openDeviceFolder, openLocalDisk } from '../../../src/platform/disk/disk.ts';
import { identityFile } from '../../../src/ports/device.ts';
import type { DiskFile, LocalDisk } from '../../../src/ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../../src/ports/disk-calls.ts';
import { canMount } from '../../support/can-mount.ts';
import { cleanUp, temporaryFolder, until } from './fixture.ts';

/** It works until it is told to hang; opened so many times. */
async function fileOfAnother(
  folder: string,
  times: number,
): Promise<{ disk: LocalDisk; files: DiskFile[]; hang(): void }> {
  const [image, shown, pid] = ['image', 'hangs', 'pid'].map((name) => join(folder, name));
  await mkdir(folder);
  await writeFile(image as string, Buffer.alloc(16 * 2 ** 20));
  await writeFile(shown as string, '');
  const device = spawn('qemu-storage-daemon', [
    ...['--blockdev', `file,node-name=image,filename=${image}`, '--pidfile', `${pid}`],
    ...['--export', `fuse,id=file,node-name=image,mountpoint=${shown},writable=on`],
  ]);
  const files: DiskFile[] = [];
  cleanUp(async () => {
    device.kill('SIGKILL');
    spawnSync('umount', ['--lazy', shown as string]);
    // Or Node does, some time later, and throws what it says.
    for (const file of files) await file.close().catch(() => undefined);
  });
  await until(() => existsSync(pid as string));
  const disk = await openLocalDisk(folder);
  while (files.length < times) files.push(await disk.open('hangs', { create: false }));
  return { disk, files, hang: () => void device.kill('SIGSTOP') };
}

it.runIf(canMount)('a device that hangs keeps no other one from its work', async () => {
  const folder = await temporaryFolder();
  const works = await (await openLocalDisk(join(folder, 'b'))).open('works', { create: true });
  cleanUp(() => works.close());
  const { files, hang } = await fileOfAnother(join(folder, 'a'), 1);
  const [hangs] = files as [DiskFile];
  hang();
  let answers = 0;
  for (let index = 0; index < 16; index += 1) {
    const answered = () => void (answers += 1);
    hangs.write(index * 2 ** 20, [new Uint8Array(2 ** 17)], answered);
    hangs.discard(index * 2 ** 20, 2 ** 17, answered);
    hangs.sync(answered);
  }
  await writeTo(works, 0, new Uint8Array(2 ** 17));
  await syncFile(works);
  await new Promise<void>((resolve) => works.discard(0, 2 ** 16, () => resolve()));
  expect(answers).toBe(0);
});

it.runIf(canMount)('what is read waits for no syncs of other files', async () => {
  const { disk, files, hang } = await fileOfAnother(join(await temporaryFolder(), 'a'), 8);
  const other = await disk.open('other', { create: true });
  await writeTo(other, 0, new Uint8Array(512).fill(7));
  hang();
  let answers = 0;
  for (const file of files) file.sync(() => void (answers += 1));
  const bytes = new Uint8Array(512);
  await readFrom(other, 0, bytes);
  expect([bytes[0], answers]).toEqual([7, 0]);
  await other.close();
});

/** Whoever opens the file to write to it waits until the returned process ends: that one has a lease of it (fcntl(2), F_SETLEASE). */
async function leaseHolder(path: string) {
  const script = `
    const { openSync } = require('node:fs');
    const fcntl = require('koffi').load('libc.so.6').func('int fcntl(int fd, int command, int what)');
    const [setSignal, setLease, read, SIGWINCH] = [10, 1024, 0, 28];
    const fd = openSync(process.argv[1], 'r');
    process.on('SIGWINCH', () => console.log('somebody waits'));
    fcntl(fd, setSignal, SIGWINCH);
    console.log(fcntl(fd, setLease, read));
    setInterval(() => {}, 1000);`;
  const holder = spawn(process.execPath, ['-e', script, path]);
  cleanUp(() => holder.kill('SIGKILL'));
  const [said] = await once(holder.stdout, 'data');
  expect(String(said).trim()).toBe('0');
  return holder;
}

it('a device that hangs while it is opened does not hold up its host', async () => {
  const folder = await temporaryFolder();
  await writeFile(join(folder, identityFile), '');
  await writeFile(join(folder, '.lock'), '');
  const holder = await leaseHolder(join(folder, '.lock'));
  const waits = once(holder.stdout, 'data').then(() => 'the host goes on');
  const opening = openDeviceFolder(folder);
  expect(await Promise.race([waits, opening])).toBe('the host goes on');
  // After `lease-break-time` the kernel ends the lease, and a blocked host would have gone on too.
  expect(await readFile('/proc/locks', 'utf8')).toMatch(
    new RegExp(`LEASE +BREAKING +\\w+ +${holder.pid} `),
  );
  holder.kill('SIGKILL');
  (await opening).close();
});
