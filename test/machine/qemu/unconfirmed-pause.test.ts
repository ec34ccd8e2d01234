// A guest that waits uninterruptibly in the kernel, as for storage that hangs, gets its SIGSTOP and does not stand. Its host lists
// it as lapsed once `state` is `paused`, and then another one may start it: so it must not be taken for that.

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { clock, farMs, launchOf } from '../../support/guests.ts';
import { driverOf, monitor, quick } from '../../support/stand-in.ts';
import { processesWith, stateOf, tempFolder, until } from './support.ts';

/** Whoever has called vfork(2) waits uninterruptibly until its child has ended. */
const source = `
#include <unistd.h>
int main(int argc, char **argv) {
  if (argc > 1 && fork() == 0) { execvp(argv[1], argv + 1); _exit(1); }
  if (vfork() == 0) { for (;;) pause(); }
  return 0;
}`;

test('a guest that has not confirmed its pause is not taken for paused', async () => {
  const runDir = tempFolder();
  const program = join(runDir, 'stuck');
  writeFileSync(`${program}.c`, source);
  execFileSync('gcc', ['-O0', '-w', '-o', program, `${program}.c`]);
  let timers = clock; // a busy machine may need all of the usual time for the start
  const driver = await driverOf([program, ...monitor('reply({ status: "running" });')], {
    runDir,
    clock: { ...clock, after: (...timer) => timers.after(...timer) },
  });
  const guest = await driver.start(
    launchOf(null, { boot: 'disk', deadlineMs: clock.now() + farMs }),
  );
  timers = quick;
  const told: string[] = [];
  guest.handle(({ type }) => told.push(type));
  const pid = await until(() =>
    processesWith(runDir).find(
      (one) =>
        readFileSync(`/proc/${one}/stat`, 'latin1').includes('(stuck)') && stateOf(one) === 'D',
    ),
  );
  await expect(guest.pause()).rejects.toThrow('did not respond'); // after its time-out, a tenth of 10 s
  await sleep(1500); // the guard is sought again
  expect(stateOf(pid)).toBe('D');
  expect([guest.state, told]).toEqual(['running', []]);
});
