// What each VM and disk used up to 30 days ago. Once a day, each host writes the figures of the whole cluster to a file
// `used-DAY.jsonl` among its statistics, and keeps only the oldest figures in memory.

import { valueOr } from '../../../model/primitives/value-or.ts';
import { settledTime } from '../../../ports/clock.ts';
import type { HistoryFiles } from '../../../ports/history-files.ts';
import type { HostContext } from '../../context/host.ts';

const dayMs = 86_400_000;
const keptDays = 30;
const intervalMs = 600_000;
/** By then a daemon that has just started knows the VMs, and the hosts have measured them. */
const firstRunMs = 60_000;

/** By the id of a VM, and by `spaceKey`. Null: it was not measured. What is absent did not exist. */
export type UsedBytes = Readonly<Record<string, number | null>>;

export interface Baseline {
  readonly atMs: number;
  readonly used: UsedBytes;
}

const fileOf = (day: number): string => `used-${day}.jsonl`;

export class SpaceHistory {
  baseline: Baseline | null = null;
  readonly #context: HostContext;
  readonly #measure: () => Promise<UsedBytes>;
  #recordedDay: number | null = null;

  constructor(context: HostContext, measure: () => Promise<UsedBytes>) {
    this.#context = context;
    this.#measure = measure;
    const files = context.load?.files;
    // The sampler of the load reports files that cannot be used.
    const run = async () => void (files && (await this.#record(files).catch(() => undefined)));
    const isWanted = (): boolean => files !== undefined;
    context.jobs.start(
      'space-history',
      { intervalMs, isOptional: true, isWanted, run },
      firstRunMs,
    );
  }

  async #record(files: HistoryFiles): Promise<void> {
    const { clock } = this.#context;
    const atMs = Math.floor(clock.wallTime());
    const today = Math.floor(atMs / dayMs);
    if (today === this.#recordedDay) return;
    const names = await files.list();
    const days = names.flatMap((name) => /^used-(\d+)\.jsonl$/.exec(name)?.[1] ?? []).map(Number);
    if (!days.includes(today)) {
      await files.append(fileOf(today), JSON.stringify({ atMs, used: await this.#measure() }));
      days.push(today);
    }
    // A clock that has just jumped deletes no record.
    const settledDay = Math.floor(settledTime(clock) / dayMs);
    for (const day of days) if (day < settledDay - keptDays) await files.remove(fileOf(day));
    const recent = days.filter((day) => day >= today - keptDays && day <= today);
    this.baseline = await oldestOf(
      files,
      recent.sort((a, b) => a - b),
    );
    this.#recordedDay = today;
  }
}

/** What the oldest record lacks comes from the next one that has it. A damaged file is skipped. */
async function oldestOf(files: HistoryFiles, days: readonly number[]): Promise<Baseline | null> {
  let oldest: { atMs: number; used: Record<string, number | null> } | null = null;
  for (const day of days) {
    const record = parsed(await files.read(fileOf(day)));
    if (record === null) continue;
    oldest ??= { ...record };
    const { used } = oldest;
    const lacking = Object.keys(used).filter((key) => used[key] === null);
    if (lacking.length === 0) break;
    for (const key of lacking) used[key] = record.used[key] ?? null;
  }
  return oldest;
}

function parsed(text: string): Baseline | null {
  return valueOr(() => {
    const { atMs, used } = JSON.parse(text) as Baseline;
    const numbers = [atMs, ...Object.values(used).map((bytes) => bytes ?? 0)];
    return numbers.every(Number.isSafeInteger) ? { atMs, used } : null;
  }, null);
}
