// What the release check remembers of each part: its last run and its last pass. Each part has a file of its own, so
// several checkouts can share the folder.

import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { table } from '../reference/markdown.ts';
import type { Part } from './parts.ts';

export type Verdict = 'passed' | 'failed' | 'could not run' | 'incomplete' | 'interrupted';

export interface Run {
  readonly commit: string;
  /** The arguments of `make`. */
  readonly make: readonly string[];
  readonly verdict: Verdict;
  readonly detail: string;
  readonly seconds: number;
}

interface History {
  readonly last?: Run;
  readonly lastPass?: Run;
}

/** Only evidence makes a pass: tests that have run, none that has failed or was skipped, and the exit status 0. */
export function judge(
  part: Pick<Part, 'hasNoTotal'>,
  status: number | null,
  output: string,
): Pick<Run, 'verdict' | 'detail'> {
  // A part that runs several test runners has several totals. That of `make test` repeats those before it.
  const lines = [
    ...output.matchAll(/^(total: )?(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm),
  ];
  const totals = lines.some((line) => line[1]) ? lines.filter((line) => line[1]) : lines;
  const [passed = 0, failed = 0, skipped = 0] = [2, 3, 4].map((index) =>
    totals.reduce((sum, line) => sum + Number(line[index] ?? 0), 0),
  );
  const exit = `exit status ${status}`;
  if (part.hasNoTotal) {
    return status === 0 ? { verdict: 'passed', detail: '' } : { verdict: 'failed', detail: exit };
  }
  if (passed + failed === 0)
    return { verdict: 'could not run', detail: `no test has run, ${exit}` };
  const detail = `${passed} passed, ${failed} failed`;
  if (failed > 0) return { verdict: 'failed', detail };
  if (status !== 0) return { verdict: 'failed', detail: `${detail}, ${exit}` };
  if (skipped > 0) return { verdict: 'incomplete', detail: `${detail}, ${skipped} skipped` };
  return { verdict: 'passed', detail };
}

export class Results {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(folder, { recursive: true });
  }

  logOf({ name }: Part): string {
    return join(this.#folder, `${name}.log`);
  }

  /** A file that is missing or damaged means that the part has never run. */
  of({ name }: Part): History {
    try {
      return (
        (JSON.parse(readFileSync(join(this.#folder, `${name}.json`), 'utf8')) as History) ?? {}
      );
    } catch {
      return {};
    }
  }

  /** A later failure on the same commit undoes a pass. */
  hasPassed(part: Part, commit: string): boolean {
    const { last } = this.of(part);
    return last?.verdict === 'passed' && last.commit === commit;
  }

  record(part: Part, run: Run): void {
    const lastPass = run.verdict === 'passed' ? run : this.of(part).lastPass;
    const file = join(this.#folder, `${part.name}.json`);
    writeFileSync(`${file}.new`, `${JSON.stringify({ last: run, lastPass }, null, 2)}\n`);
    renameSync(`${file}.new`, file);
  }

  table(parts: readonly Part[], commit: string): string {
    const rows = parts.map((part) => {
      const { last, lastPass } = this.of(part);
      const elsewhere =
        last === undefined || last.commit === commit ? '' : ` on ${short(last.commit)}`;
      return [
        part.name,
        (last?.make ?? part.make).join(' '),
        last === undefined ? 'not run' : last.verdict + elsewhere,
        last?.detail ?? '',
        last === undefined ? '' : (last.seconds / 60).toFixed(1),
        lastPass === undefined ? 'never' : short(lastPass.commit),
      ];
    });
    return table(['part', 'make', 'result', 'detail', 'minutes', 'last passed on'], rows);
  }
}

export const short = (commit: string): string => commit.slice(0, 8);
