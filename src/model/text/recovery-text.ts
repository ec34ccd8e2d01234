// What survives of a disk, and what a recovered VM lacks, in sentences for the command line and the web UI.

import { roundSize } from '../quantities.ts';

const verdicts = {
  current: 'in sync as far as the reachable hosts know; the lost hosts may have had later writes',
  stale: 'lacks later writes, and may be inconsistent; check its file systems',
  incomplete: 'its only replica was still being built, so parts may be missing',
  partial: 'some stripes are lost and become zeros, which few file systems survive',
  lost: 'nothing survives; the copy is an empty disk',
};

/** What a replica and its partial replica give together, the worst first. */
const pairVerdicts = {
  damaged: () => 'may lack any write, because one of the two is damaged; check its file systems',
  unproven: (base: string) =>
    `have every flushed write, unless the files on ${base} were put back from an older copy. Blocks that were being written when ${base} left may have those writes, which were never acknowledged, instead of what the VM has read since; check its file systems`,
  complete: () =>
    'have every flushed write as far as the reachable hosts know; the lost hosts may have had later writes',
};

interface PartialReplica {
  readonly host: string;
  readonly baseHost: string;
  readonly state: string;
  readonly isSource: boolean;
}

interface Disk {
  readonly name: string;
  readonly sizeBytes: number;
  readonly state: keyof typeof verdicts;
  readonly partials?: readonly PartialReplica[];
}

interface Recovered {
  readonly disks: readonly (Disk & Record<'unreadableBytes' | 'unverifiedBytes', number>)[];
  readonly notes?: readonly string[];
}

export function verdictOf({ name, sizeBytes, state, partials = [] }: Disk): string {
  const subject = `${name} (${roundSize(sizeBytes)})`;
  for (const [pairState, verdict] of Object.entries(pairVerdicts)) {
    const pair = partials.find((one) => one.isSource && one.state === pairState);
    // Another stripe may be worse off.
    if (pair === undefined || state !== (pairState === 'damaged' ? 'stale' : 'current')) continue;
    const both = `the replica on ${pair.baseHost} and the partial replica on ${pair.host}`;
    return `${subject}: ${both} together ${verdict(pair.baseHost)}.`;
  }
  return `${subject}: ${verdicts[state]}.`;
}

export function recoveryLosses({ disks, notes = [] }: Recovered): string[] {
  const line = (name: string, bytes: number, what: string): string[] =>
    bytes === 0 ? [] : [`${name}: ${roundSize(bytes)} ${what}.`];
  const isInDoubt = ({ state, partials = [] }: Disk): boolean =>
    state !== 'current' || partials.some((one) => one.isSource && one.state !== 'complete');
  return [
    ...disks.filter(isInDoubt).map(verdictOf),
    ...disks.flatMap(({ name, unreadableBytes, unverifiedBytes }) => [
      ...line(name, unreadableBytes, 'was unreadable, and is zeros'),
      ...line(name, unverifiedBytes, 'could not be verified, and was copied as it is'),
    ]),
    ...notes.map((note) => `${note}.`),
  ];
}

export const mergeEffect =
  'Each block comes from the newest replica that has it. That saves more writes, but mixes data of different times.';

type WithStates = Pick<Disk, 'partials'> & {
  readonly components: readonly { state: string; isSource: boolean }[];
};

/** Whether a replica that a plain recovery ignores may have blocks that the source lacks. */
export function mayMerge(disks: readonly WithStates[]): boolean {
  return disks.some(({ components, partials = [] }) =>
    [...components, ...partials].some(
      ({ state, isSource }) => !isSource && ['stale', 'incomplete'].includes(state),
    ),
  );
}

export const nothingLost =
  'No VM has lost its votes for good. Those in a failed store count once that store was moved aside.';

interface Outcome {
  readonly name: string;
  readonly newName: string;
  readonly outcome: string;
  readonly error: string | null;
  readonly notes: readonly string[];
}

/** What there is to say about each VM of a recovery of all, the failures first. */
export function outcomeLines(vms: readonly Outcome[]): string[] {
  return [
    ...vms.flatMap(({ name, error }) => (error === null ? [] : `${name}: ${error}.`)),
    ...vms.flatMap(({ name, newName, outcome, notes }) =>
      (outcome === 'present' ? [`skipped, because ${newName} exists already.`] : notes).map(
        (note) => `${name}: ${note}`,
      ),
    ),
  ];
}
