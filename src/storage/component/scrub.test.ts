import { expect, it } from 'vitest';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { componentId } from '../../model/ids.ts';
import type { OpenComponent } from './component.ts';
import { createScrub } from './scrub.ts';

const MiB = 2 ** 20;

it('comes to every place on a host that is restarted before all is done', async () => {
  const clock = new VirtualClock();
  const ids = ['a', 'b', 'c'].map(componentId);
  const seen = new Set<string>();
  const use = async (id: string) => {
    const verify = async (offset: number) => {
      seen.add(`${id}${offset / MiB}`);
      return [];
    };
    const emptyBytes: OpenComponent['emptyBytes'] = (_token, _at, _length, done) => done(null, 0);
    const component = {
      meta: { sizeBytes: 4 * MiB },
      verify,
      emptyBytes,
    } as unknown as OpenComponent;
    return { component, isClosed: () => false, release: async () => {} };
  };
  for (let start = 0; start < 24; start += 1) {
    const list = async () => ids;
    const quiet = { isBusy: () => false, onBad: () => {}, log: new SilentLog() };
    const scrub = createScrub({ clock, intervalMs: 12_000, start, list, use, ...quiet });
    await clock.run(3000);
    scrub.stop();
  }
  expect(seen.size).toBe(12);
});
