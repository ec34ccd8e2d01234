// The stored results of the failure matrix, and the comparison of those with and without the mechanisms that prepare for
// a second failure.

import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { pairs, runningVms } from './pairs.ts';

/** The best first. A VM that was off `starts`. docs/reference/second-failures.md explains them. */
const outcomes = ['runs', 'starts', 'resumed', 'restarted', 'waits', 'stuck', 'lost'] as const;
export type Outcome = (typeof outcomes)[number];

export interface Result {
  /** In the order of `columns`. */
  readonly outcomes: readonly Outcome[];
  /** A maintenance was refused, or could not empty its host, so the host stayed on. */
  readonly isRefused: boolean;
}

/** By the id of the pair. */
type Results = Map<string, Result>;

/** The cells of one pair. */
const columns = [false, true].flatMap((hasReturned) =>
  [...runningVms, 'off'].map((vm) => ({ vm, hasReturned })),
);

export const isWorse = (a: Outcome, b: Outcome): boolean =>
  outcomes.indexOf(a) > outcomes.indexOf(b);

export const isDown = (outcome: Outcome | undefined): boolean =>
  outcome === undefined || isWorse(outcome, 'restarted');

/** Whether the same VMs are down, in the same way. An unrelated change can decide between a pause and a restart. */
export function areAlike(a: Result, b: Result | undefined): boolean {
  return a.outcomes.every((outcome, index) => {
    const other = b?.outcomes[index];
    return outcome === other || (!isDown(outcome) && !isDown(other));
  });
}

const fileOf = (isPrepared: boolean): URL =>
  new URL(isPrepared ? 'results-on.txt' : 'results-off.txt', import.meta.url);

export function resultText({ outcomes, isRefused }: Result): string {
  return [...outcomes, ...(isRefused ? ['refused'] : [])].join(' ');
}

export function readResults(isPrepared: boolean): Results {
  const file = fileOf(isPrepared);
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  return new Map(
    lines
      .filter((line) => /^\w/.test(line))
      .map((line) => {
        const [id = '', ...words] = line.split(' ');
        const outcomes = words.slice(0, columns.length) as Outcome[];
        return [id, { outcomes, isRefused: words.includes('refused') }];
      }),
  );
}

/** Reads the file anew and replaces it whole, because another run may be storing other pairs. */
export function storeResult(isPrepared: boolean, pair: string, added: Result): void {
  const results = readResults(isPrepared).set(pair, added);
  const lines = pairs.flatMap(({ id }) => {
    const result = results.get(id);
    return result === undefined ? [] : `${id} ${resultText(result)}\n`;
  });
  const head = `# Written by \`make failure-matrix\`. The VMs ${runningVms.join(', ')} and off: first without, then with the return of the first failure.\n`;
  const temporary = new URL(`${fileOf(isPrepared).href}.${process.pid}`);
  writeFileSync(temporary, head + lines.join(''));
  renameSync(temporary, fileOf(isPrepared));
}

export interface Change {
  readonly id: string;
  readonly vm: string;
  readonly hasReturned: boolean;
  readonly off: Outcome;
  readonly on: Outcome;
}

/** The cells whose outcome the mechanisms change. */
export function changes(off: Results, on: Results): Change[] {
  return pairs.flatMap(({ id }) =>
    columns.flatMap((column, index) => {
      const [before, after] = [off, on].map((results) => results.get(id)?.outcomes[index]);
      if (before === undefined || after === undefined || before === after) return [];
      return { id, ...column, off: before, on: after };
    }),
  );
}

export function changeText({ id, vm, hasReturned, off, on }: Change): string {
  return `${id}, VM ${vm}, ${hasReturned ? 'with' : 'without'} the return: ${off} -> ${on}`;
}
