// Builds guest.c, and follows what it reports on the consoles of all hosts.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LabHost } from '../../../src/lab/host.ts';
import { Tail } from '../../../src/lab/observe/tail.ts';
import { run } from '../../../src/lab/program.ts';
import { testKernelLine } from '../../../src/model/vm/test-kernel-line.ts';

const root = join(import.meta.dirname, '../../..');

/** Returns the boot image for a host's configuration. */
export async function buildGuest(folder: string, source?: string) {
  const own = source ?? ['guest.c', 'agent.c'].map((name) => join(import.meta.dirname, name));
  const program = join(folder, 'mixed');
  const initrd = join(folder, 'initrd');
  const shared = readdirSync(join(root, 'guest'))
    .filter((name) => name.endsWith('.c') && name !== 'init.c')
    .map((name) => join(root, 'guest', name));
  await run(['gcc', '-static', '-O1', '-s', '-o', program, own, shared].flat());
  await run([process.execPath, join(root, 'guest/cpio.mjs'), initrd, `mixed=${program}`]);
  const archives = [join(root, 'build/guest/initrd'), initrd].map((file) => readFileSync(file));
  writeFileSync(initrd, Buffer.concat(archives));
  const append = `${testKernelLine} rdinit=/mixed`;
  return { kernel: join(root, 'build/guest/vmlinuz'), initrd, append };
}

/** What the guest has reported during one step. */
export interface Period {
  minRound: number;
  maxRound: number;
  boots: number;
  /** Those that the test has asked for. */
  panics: number;
  /** The rounds to which it has gone back. */
  readonly rewinds: number[];
  readonly errors: string[];
}

export class GuestWatch {
  period: Period = periodFrom(0);
  /** Counts the rounds, and never goes back. */
  reports = 0;
  /** A bit for the serial number of each disk of the last round. */
  disks = 0;
  lowestRound = Number.POSITIVE_INFINITY;
  #round = 0;
  /** The console that has reported last comes first, so that its lines precede those of its successor. */
  #tails: Tail[];

  constructor(hosts: readonly LabHost[], vm: string) {
    this.#tails = hosts.map(({ runDir }) => new Tail(join(runDir, vm, 'serial.log')));
  }

  /** Ends the period, and begins the next. */
  endPeriod(): Period {
    this.poll();
    const ended = this.period;
    this.period = periodFrom(this.#round);
    return ended;
  }

  poll(): void {
    for (const tail of this.#tails) {
      const lines = tail.lines();
      for (const line of lines) this.#read(line);
      if (lines.length > 0) this.#tails = [tail, ...this.#tails.filter((one) => one !== tail)];
    }
  }

  /** A line that a migration or a kill has cut does not match, even if the rest of another one follows it. */
  #read(line: string): void {
    const { period } = this;
    if (line.includes('Kernel panic - not syncing: sysrq')) period.panics += 1;
    else if (/holdfast: (error|verify bad)|Kernel panic/.test(line))
      period.errors.push(line.trim());
    const [, read, wrote, disks] =
      /holdfast: (?:read (\d+)|wrote (\d+) (\d+) \2)\r?$/.exec(line) ?? [];
    if (read === undefined && wrote === undefined) return;
    const round = Number(read ?? wrote);
    if (round < this.#round) {
      period.rewinds.push(round);
      // Saved memory continues in the middle of a round, or of its report.
      period.minRound = Math.min(period.minRound, round - 2);
    }
    period.maxRound = Math.max(period.maxRound, round + 2);
    this.#round = round;
    this.lowestRound = Math.min(this.lowestRound, round);
    if (read !== undefined) period.boots += 1;
    else {
      this.reports += 1;
      this.disks = Number(disks);
    }
  }
}

function periodFrom(round: number): Period {
  return { minRound: round, maxRound: round + 2, boots: 0, panics: 0, rewinds: [], errors: [] };
}
