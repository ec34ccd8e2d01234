// How a guest ended, as far as it can be told.

import { execFileSync } from 'node:child_process';
import { closeSync, constants, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { exitEvent } from '../../../src/qemu/guest/exit.ts';
import type { RunFiles } from '../../../src/qemu/run-files.ts';
import { clock } from '../../support/guests.ts';
import { tempFolder } from './support.ts';

let folder: string;
beforeEach(() => {
  folder = tempFolder();
});

const filesWith = (guestLog: string) => ({ guestLog }) as RunFiles;

it('is clean where nothing says otherwise', async () => {
  const guestLog = join(folder, 'guest.log');
  writeFileSync(guestLog, '');
  const ended = await exitEvent({ code: 0 }, null, filesWith(guestLog), 0, clock);
  expect(ended).toMatchObject({ clean: true });
});

it('is told of a guest whose log can not be read, as of one that HA is to start again', async () => {
  for (const exit of [{ code: 0 }, { code: 1 }, { signal: 9 }] as const) {
    const ended = await exitEvent(exit, null, filesWith(folder), 0, clock);
    expect(ended.clean).toBe(false);
    expect(ended.detail).toContain('cannot be read');
  }
});

it('is clean without a log where QEMU has said so itself', async () => {
  const ended = await exitEvent({ code: 0 }, 'guest-shutdown', filesWith(folder), 0, clock);
  expect(ended).toMatchObject({ clean: true });
});

it('says that a QEMU which hung after its power-off was killed, because its writes may still arrive', async () => {
  const after = (exit) => exitEvent(exit, 'guest-shutdown', filesWith(folder), 0, clock);
  expect(await after({ signal: 9 })).toMatchObject({ clean: true, wasKilled: true });
  expect(await after({ code: 0 })).not.toHaveProperty('wasKilled');
});

it('is told in time though the device with the log does not answer: HA is to hear of it', async () => {
  const guestLog = join(folder, 'guest.log');
  execFileSync('mkfifo', [guestLog]); // to open it takes until somebody writes
  const ended = await exitEvent({ signal: 9 }, null, filesWith(guestLog), 0, clock);
  closeSync(openSync(guestLog, constants.O_RDWR | constants.O_NONBLOCK));
  expect(ended).toMatchObject({ clean: false });
});
