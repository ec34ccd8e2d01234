// The names and error texts that a report leaves out. They are shown beside it, and never go into it.

import { steps } from '../model/qualification/steps.ts';
import type { Qualification } from '../schema/cluster/qualification.ts';

export const legendTitle = 'Names and details (not part of the report)';

export function legendLines({ hosts, bridges, details }: Qualification['legend']): string[] {
  const numbered = (noun: string, names: readonly string[]): string[] =>
    names.map((name, index) => `${noun} ${index + 1} is ${name}`);
  const explanations = details
    .toSorted((a, b) => (a.finding ?? Number.MAX_VALUE) - (b.finding ?? Number.MAX_VALUE))
    .map(
      ({ step, finding, text }) => `${finding ? `Finding ${finding}` : steps[step].title}: ${text}`,
    );
  return [
    ...hosts.map(({ name, devices }, index) =>
      [`Host ${index + 1} is ${name}`, ...numbered('device', devices)].join(', '),
    ),
    ...numbered('Bridge', bridges),
    ...new Set(explanations),
  ];
}
