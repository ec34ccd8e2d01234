import { expect, it } from 'vitest';
import { loadRangeNames } from '../../../model/monitoring/load-ranges.ts';
import type { HistoryFiles } from '../../../ports/history-files.ts';
import { LoadArchive } from './archive.ts';

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];

function folder() {
  const texts = new Map<string, string>();
  const files: HistoryFiles = {
    list: async () => [...texts.keys()],
    read: async (name) => texts.get(name) ?? '',
    append: async (name, text) => void texts.set(name, (texts.get(name) ?? '') + text),
    remove: async (name) => void texts.delete(name),
  };
  async function open(now: number): Promise<LoadArchive> {
    const archive = new LoadArchive(files);
    await archive.open(now);
    return archive;
  }
  return { texts, files, open };
}

it('weights averages by their samples, and leaves out what was not measured', async () => {
  const archive = new LoadArchive(undefined);
  archive.add('a', [minuteMs, 1, 10, null, null]);
  archive.add('a', [2 * minuteMs, 1, 20, 8, null]);
  archive.add('a', [6 * minuteMs, 1, 60, null, null]);
  for (const now of [6 * minuteMs, 3 * hourMs]) {
    await archive.save(now);
    expect(archive.rows('a', 'day').map((row) => row[2])).toEqual([15, 60]);
    expect(archive.rows('a', 'month')).toEqual([[6 * minuteMs, 3, 30, 8, null]]);
  }
});

it('has the same rows with restarts as without, and stops growing', async () => {
  const { texts, open } = folder();
  const steady = new LoadArchive(undefined);
  let restarted = await open(0);
  for (let step = 1; step < 2000; step++) {
    const now = step * 47 * minuteMs;
    if (step % 97 === 0) restarted = await open(now);
    for (const archive of [steady, restarted]) {
      archive.add('a', [now, 1, step % 100]);
      await archive.save(now);
    }
  }
  for (const range of loadRangeNames)
    expect(restarted.rows('a', range)).toEqual(steady.rows('a', range));
  expect(steady.rows('a', 'month').length).toBeOneOf([360, 361]);
  expect(texts.size).toBeLessThanOrEqual(21);
  await restarted.save(110 * dayMs);
  await restarted.save(150 * dayMs);
  expect([restarted.rows('a', 'month'), texts.size]).toEqual([[], 0]);
});

it('skips damaged lines, and keeps a sample that comes while it loads', async () => {
  const { texts, files, open } = folder();
  texts.set('hour-0.jsonl', '["a",1,1,5]\nnull\n["a",2,1,"x"]\n["a",3,');
  const archive = new LoadArchive(files);
  const opened = archive.open(4);
  archive.add('a', [5, 1, 7]);
  await opened;
  await archive.save(5);
  for (const one of [archive, await open(6)])
    expect(one.rows('a', 'hour').map(([at]) => at)).toEqual([1, 5]);
});

it('goes on after the clock is set back', async () => {
  const archive = new LoadArchive(undefined);
  archive.add('a', [dayMs, 1, 99]);
  await archive.save(dayMs + 3 * hourMs);
  archive.add('a', [hourMs, 1, 1]);
  await archive.save(hourMs);
  expect(archive.rows('a', 'month')).toEqual([[hourMs, 1, 1]]);
});
