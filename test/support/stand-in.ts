// Guests that run a stand-in program instead of QEMU, for behaviour that QEMU does not show on demand.

import { readFileSync } from 'node:fs';
import type { Clock } from '../../src/ports/clock.ts';
import type { GuestDriver } from '../../src/ports/guests.ts';
import { qmpChardev } from '../../src/qemu/command-line.ts';
import { createGuestDriver } from '../../src/qemu/driver.ts';
import { compileGuard, processesWith } from '../machine/qemu/support.ts';
import { bootImages, clock, log } from './guests.ts';

/** A clock whose timers fire ten times as fast. Start its guests without a boot image, whose probe could time out. */
export const quick: Clock = { ...clock, after: (ms, callback) => clock.after(ms / 10, callback) };

/** A driver whose guests are this program, with the path of the QMP socket as its last argument. */
export function driverOf(
  [program = '', ...args]: readonly string[],
  options: { readonly runDir: string; readonly clock?: Clock },
): Promise<GuestDriver> {
  return createGuestDriver(
    { host: 'host-1', guardPath: compileGuard(), clock, log, bootImages, ...options },
    {
      accelerator: 'none',
      program,
      hasAgentPort: false,
      commandLine: (_, files) => [...args, qmpChardev(files), files.qmpSocket],
    },
  );
}

export const shell = (script: string): readonly string[] => ['sh', '-c', script, 'guest'];

/** A program that speaks QMP. `answer` is run for each command, `connected` for each client. Their code can use
 * `execute`, `reply` and `say`, and `kept` for what it wants to know later. */
export const monitor = (answer: string, connected = ''): readonly string[] => [
  process.execPath,
  '-e',
  `const kept = {};
  require('node:net').createServer((socket) => {
    const say = (what) => socket.write(JSON.stringify(what) + '\\n');
    say({ QMP: {} });
    socket.on('error', () => {});
    socket.on('data', (bytes) => {
      for (const line of String(bytes).trim().split('\\n')) {
        const { id, execute } = JSON.parse(line);
        const reply = (what) => say({ id, return: what });
        ${answer}
      }
    });
    ${connected}
  }).listen(process.argv[2]);`,
];

/** Freezes the guards of the guests that have their files in this directory. */
export function freezeGuards(runDir: string): void {
  for (const pid of processesWith('/guard\0--socket')) {
    if (readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(runDir))
      process.kill(pid, 'SIGSTOP');
  }
}
