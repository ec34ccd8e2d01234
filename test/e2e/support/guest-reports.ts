// What the built-in guests of a VM have reported on the serial consoles of all hosts. The checks do not depend on the
// order of the hosts' logs: a guest that misses a flushed write counts from a lower number, and so repeats one.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LabHost } from '../../../src/lab/host.ts';

export function guestReports(hosts: readonly LabHost[], vm: string) {
  const text = hosts
    .map(({ runDir }) => join(runDir, vm, 'serial.log'))
    .map((path) => (existsSync(path) ? readFileSync(path, 'latin1') : ''))
    .join('\n');
  const numbers = (word: string): number[] =>
    [...text.matchAll(new RegExp(`^holdfast: ${word} (\\d+)\r?\n`, 'gm'))].map(([, n]) =>
      Number(n),
    );
  const wrote = numbers('wrote').sort((a, b) => a - b);
  const repeated = wrote.filter((number, index) => number === wrote[index - 1]);
  return {
    boots: numbers('read').length,
    last: wrote.at(-1) ?? 0,
    faults: [
      ...(text.match(/^holdfast: (verify bad|error).*/gm) ?? []),
      ...repeated.map((number) => `wrote ${number} twice`),
    ],
  };
}
