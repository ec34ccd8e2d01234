// Anybody on the machine can give a process the arguments of a guest, and start it anew whenever it is ended. Guests in
// containers have such arguments, too, and belong to another daemon.

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { vmId } from '../../../src/model/ids.ts';
import { createClock } from '../../../src/platform/clock.ts';
import type { GuestDriver } from '../../../src/ports/guests.ts';
import { qmpChardev } from '../../../src/qemu/command-line.ts';
import { createGuestDriver } from '../../../src/qemu/driver.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';

const log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };

/** Puts what looks like the guest of a VM beside a new daemon. `start` gets the guest's mark. */
async function beside(
  start: (mark: string) => ChildProcess[],
  meet: (driver: GuestDriver, strangers: readonly ChildProcess[]) => Promise<void>,
): Promise<void> {
  const runDir = mkdtempSync(join(tmpdir(), 'foreign-'));
  const clock = createClock();
  const driver = await createGuestDriver(
    { host: 'h1', runDir, guardPath: '/nowhere', clock, log, bootImages: {} },
    { accelerator: '-', program: 'true', hasAgentPort: false, commandLine: () => [] },
  );
  const strangers = start(qmpChardev(runFiles(runDir, vmId('f'.repeat(32)))));
  try {
    await setTimeout(500);
    await meet(driver, strangers);
  } finally {
    for (const { pid, exitCode } of strangers)
      if (exitCode === null) process.kill(-(pid as number), 'SIGKILL');
    clock.stop();
    rmSync(runDir, { recursive: true });
  }
}

const isRoot = process.getuid?.() === 0;
const hidden = (mark: string) =>
  ({ detached: true, stdio: 'ignore', cwd: '/', env: { ...process.env, MARK: mark } }) as const;

test.runIf(isRoot)(
  "another user's processes do not keep the daemon from starting",

  async () => {
    const again = 'while :; do tail -f /dev/null "$MARK" 2>/dev/null; done';
    const asNobody = ['--reuid=65534', '--clear-groups', '--regid=65534', 'sh', '-c', again];
    await beside(
      (mark) => [1, 2, 3].map(() => spawn('setpriv', asNobody, hidden(mark))),
      async (driver) => expect(await driver.recover()).toEqual([]),
    );
  },
);

test.runIf(isRoot)(
  'a guest in a container is not ended by the daemon of its machine',

  async () => {
    const inside = ['--pid', '--fork', '--kill-child', 'sh', '-c', 'tail -f /dev/null "$MARK"'];
    await beside(
      (mark) => [spawn('unshare', inside, hidden(mark))],
      async (driver, [container]) => {
        expect(await driver.recover()).toEqual([]);
        await setTimeout(500);
        expect([container?.exitCode, container?.signalCode]).toEqual([null, null]);
      },
    );
  },
);
