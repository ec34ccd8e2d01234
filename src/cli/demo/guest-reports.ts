// Parses what guests print on their serial consoles (`serial.log` in the VM's run directory): `wrote N` after N was
// flushed, `read N` after each boot. This is the demo's only evidence that no acknowledged write was lost.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

export interface GuestReports {
  /** The number that each boot found on the disk. */
  readonly reads: readonly number[];
  /** The last number that was written and flushed; null before the first. */
  readonly lastWrote: number | null;
  /** Complaints of the guest about what it found on its disk. */
  readonly damage: readonly string[];
}

/** Reads a console's text. A last line without a newline is still being written and does not count. */
export function parseReports(text: string): GuestReports {
  const reads: number[] = [];
  const damage: string[] = [];
  let lastWrote: number | null = null;
  for (const line of text.split('\n').slice(0, -1)) {
    const [, word, rest = ''] = /holdfast: (read|wrote|verify) (.*?)\r*$/.exec(line) ?? [];
    if (word === 'verify' && rest.startsWith('bad')) damage.push(`${word} ${rest}`);
    if (!/^\d+$/.test(rest)) continue;
    if (word === 'read') reads.push(Number(rest));
    if (word === 'wrote') lastWrote = Number(rest);
  }
  return { reads, lastWrote, damage };
}

/** Reads the reports of a VM's guests on these hosts, in this order. A host on which the VM never ran has no log. */
export async function readReports(runDirs: readonly string[], vm: string): Promise<GuestReports> {
  const wholeLines = async (runDir: string): Promise<string> => {
    const text = await readFile(join(runDir, vm, 'serial.log'), 'latin1').catch(() => '');
    return text.slice(0, text.lastIndexOf('\n') + 1);
  };
  return parseReports((await Promise.all(runDirs.map(wholeLines))).join(''));
}
