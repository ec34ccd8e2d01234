// The rotation's record of each part's last pass. It is a file in git, so that it survives a change of machine.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';

export const passesPath = 'test/last-passes.txt';
const heading =
  '# The last pass of each part of `make rotation`: part, time, commit, and minutes if measured.';

export interface Pass {
  /** ISO 8601 in UTC, so that the texts sort by time. */
  readonly time: string;
  readonly commit: string;
  readonly minutes: number | undefined;
}

/** By part. A part whose line is missing or damaged has never passed. */
export function readPasses(): Map<string, Pass> {
  const text = existsSync(passesPath) ? readFileSync(passesPath, 'utf8') : '';
  const lines = [...text.matchAll(/^(\S+) +([\dT:-]+Z) +([\da-f]+)(?: +(\d+))?$/gm)];
  return new Map(
    lines.map(([, name = '', time = '', commit = '', minutes]) => [
      name,
      { time, commit, minutes: minutes === undefined ? undefined : Number(minutes) },
    ]),
  );
}

export function recordPass(part: string, pass: Pass): void {
  const lines = [...readPasses().set(part, pass)].map(([name, { time, commit, minutes }]) =>
    `${name.padEnd(21)} ${time} ${commit} ${minutes ?? ''}`.trimEnd(),
  );
  writeFileSync(passesPath, `${[heading, ...lines.sort()].join('\n')}\n`);
}
