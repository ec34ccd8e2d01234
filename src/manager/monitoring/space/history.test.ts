// The daily records of used space, over weeks and restarts.

import { expect, it } from 'vitest';
import { SilentLog } from '../../../../test/support/silent-log.ts';
import { VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { Jobs } from '../../../ports/jobs.ts';
import { SpaceHistory } from './history.ts';

const dayMs = 86_400_000;

it('keeps 30 days over a restart, fills in what was not measured, and skips a damaged file', async () => {
  const clock = new VirtualClock();
  const texts = new Map<string, string>();
  const files = {
    list: async () => [...texts.keys()],
    read: async (name: string) => texts.get(name),
    append: async (name: string, text: string) => void texts.set(name, text),
    remove: async (name: string) => void texts.delete(name),
  };
  const dayOf = () => Math.floor(clock.wallTime() / dayMs);
  const firstDay = dayOf();
  const measure = async () => {
    const day = dayOf() - firstDay;
    return { web: day, db: day < 2 ? null : 100 + day };
  };
  async function runFor(ms: number) {
    const jobs = new Jobs({ clock, log: new SilentLog() });
    const history = new SpaceHistory({ clock, jobs, load: { files } } as never, measure);
    await clock.run(ms);
    await jobs.stop();
    return history.baseline?.used;
  }
  expect(await runFor(5 * dayMs)).toEqual({ web: 0, db: 102 });
  expect(await runFor(35 * dayMs + 700_000)).toEqual({ web: 10, db: 110 });
  expect(texts.size).toBe(31);
  texts.set(`used-${firstDay + 10}.jsonl`, '{"atMs":1,"used":{"we');
  expect(await runFor(61_000)).toEqual({ web: 11, db: 111 });
});
