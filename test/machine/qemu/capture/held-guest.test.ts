// A guest that has stopped by itself is not continued while its disks must stay as they are.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { patience } from '../../../support/guest-conformance.ts';
import {
  clock,
  events,
  farMs,
  launchOf,
  lines,
  needGuestImage,
  typed,
} from '../../../support/guests.ts';
import { isListening } from '../../../support/listening.ts';
import { qemuHost } from '../hardware-support.ts';
import { run, tempFolder, until } from '../support.ts';

test('a resume after an I/O error waits for the end of a hold', { timeout: patience }, async () => {
  needGuestImage();
  const folder = tempFolder();
  const { driver, ask } = await qemuHost();
  const status = async () => (await ask('query-status')).status;
  // Only a disk that is not served stops its guest. So it starts at a path, and a node that fails once replaces that file.
  const path = join(folder, 'disk0');
  writeFileSync(path, Buffer.alloc(4 * 2 ** 20));
  const guest = await driver.start(
    launchOf(null, { disks: [{ name: 'disk0', path, format: 'raw' }] }),
  );
  const seen = events(guest);
  await ask('blockdev-add', {
    driver: 'blkdebug',
    'node-name': 'failing',
    image: { driver: 'null-co', size: 4 * 2 ** 20, 'read-zeroes': true },
    'inject-error': [{ event: 'write_aio', once: true }],
  });
  await ask('blockdev-reopen', {
    options: [{ driver: 'raw', 'node-name': 'disk0', file: 'failing' }],
  });
  expect(await until(() => typed(seen, 'ioError'))).toMatchObject({ disk: 'disk0' });

  await guest.layers?.hold();
  await guest.resume(clock.now() + farMs);
  expect(await status()).toBe('io-error');
  await guest.layers?.release();
  await until(async () => (await status()) === 'running');
  await guest.kill();
});

test('a guest waits while its storage is full, and then goes on', {
  timeout: patience,
}, async () => {
  needGuestImage();
  const folder = tempFolder();
  const [socket, trigger] = [join(folder, 'disk0.sock'), join(folder, 'full')];
  const full = ['error=ENOSPC', 'error-pwrite-rate=1', `error-pwrite-file=${trigger}`];
  writeFileSync(trigger, '');
  run('nbdkit', ['--foreground', '--unix', socket, '--filter=error', 'memory', '4M', ...full]);
  await until(() => isListening(socket));
  const { driver, ask } = await qemuHost();
  const guest = await driver.start(launchOf(socket));
  const seen = events(guest);
  await until(() => typed(seen, 'faultsChanged'));
  expect(guest.isOutOfSpace).toBe(true);
  rmSync(trigger);

  await until(() => !guest.isOutOfSpace);
  expect([(await ask('query-status')).status, typed(seen, 'ioError')]).toEqual([
    'running',
    undefined,
  ]);
  expect(lines(seen).filter((line) => line.startsWith('error'))).toEqual([]);
  await guest.kill();
});
