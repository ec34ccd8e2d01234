// What survives of a disk, and what a recovered VM lacks, in sentences for the command line and the web UI.

import { roundSize } from '../quantities.ts';

const verdicts = {
  current: 'in sync as far as the reachable hosts know; the lost hosts may have had later writes',
  stale: 'lacks later writes, and may be inconsistent; check its file systems',
  incomplete: 'its only replica was still being built, so parts may be missing',
  partial: 'some stripes are lost and become zeros, which few file systems survive',
  lost: 'nothing survives; the copy is an empty disk',
};

interface Disk {
  readonly name: string;
  readonly sizeBytes: number;
  readonly state: keyof typeof verdicts;
}

interface Recovered {
  readonly disks: readonly (Disk & Record<'unreadableBytes' | 'unverifiedBytes', number>)[];
  readonly notes?: readonly string[];
}

export function verdictOf({ name, sizeBytes, state }: Disk): string {
  return `${name} (${roundSize(sizeBytes)}): ${verdicts[state]}.`;
}

export function recoveryLosses({ disks, notes = [] }: Recovered): string[] {
  const line = (name: string, bytes: number, what: string): string[] =>
    bytes === 0 ? [] : [`${name}: ${roundSize(bytes)} ${what}.`];
  return [
    ...disks.filter(({ state }) => state !== 'current').map(verdictOf),
    ...disks.flatMap(({ name, unreadableBytes, unverifiedBytes }) => [
      ...line(name, unreadableBytes, 'was unreadable, and is zeros'),
      ...line(name, unverifiedBytes, 'could not be verified, and was copied as it is'),
    ]),
    ...notes.map((note) => `${note}.`),
  ];
}

export const mergeEffect =
  'Each block comes from the newest replica that has it. That saves more writes, but mixes data of different times.';

type WithStates = { readonly components: readonly { state: string; isSource: boolean }[] };

/** Whether a replica that a plain recovery ignores may have blocks that the source lacks. */
export function mayMerge(disks: readonly WithStates[]): boolean {
  return disks.some(({ components }) =>
    components.some(({ state, isSource }) => !isSource && ['stale', 'incomplete'].includes(state)),
  );
}
