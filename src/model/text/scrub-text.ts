// The state of a device's scrub in a few words, for lists of devices.

import { roughDuration } from './rough-duration.ts';

interface ScrubState {
  readonly progress: number;
  readonly ageMs: number;
  readonly completed: boolean;
  readonly overdue: boolean;
  readonly skipped: readonly string[];
  readonly saved: boolean;
}

export const scrubProgressText = ({ progress }: ScrubState): string =>
  `${Math.floor(100 * progress)}%`;

export const lastScrubText = ({ completed, ageMs }: ScrubState): string =>
  completed ? `${roughDuration(ageMs)} ago` : 'never';

/** What is wrong with the scrub, as clauses that follow "the scrub". */
export function scrubProblems(scrub: ScrubState): string[] {
  const { overdue, ageMs, skipped, saved } = scrub;
  const [first, ...others] = skipped;
  return [
    ...(overdue ? [`has completed no pass for ${roughDuration(ageMs)}`] : []),
    ...(first === undefined
      ? []
      : [`cannot read component ${first}${others.length > 0 ? ' and others' : ''}`]),
    ...(saved ? [] : ['cannot save its position']),
  ];
}
