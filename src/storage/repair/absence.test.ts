import { expect, it } from 'vitest';
import { h1 } from '../../../test/support/records.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { storeId } from '../../model/ids.ts';
import { timings } from '../../model/limits.ts';
import type { StoreReport } from '../devices/report.ts';
import { createAbsence } from './absence.ts';

const [main, other] = [storeId('main-store'), storeId('other-store')];

/** The view of a host that hears h1, which has two devices. `other` has this many votes, or only components. */
function absenceWith(votes: number) {
  const works = { problem: null, totalBytes: 1, freeBytes: 1 };
  const store: StoreReport = {
    id: main,
    ...works,
    devices: [{ id: other, name: 'nvme', ...works }],
  };
  return createAbsence({
    clock: new VirtualClock(),
    timings,
    usage: {
      of: () => ({ placedBytes: 0, components: 1, awaitedBytes: 0, votes }),
      places: () => [[other, h1]],
    },
    heartbeats: {
      isReachable: () => true,
      lastFrom: () => ({ receivedAtMs: 0, sinceMs: 0, store, digest: '' }),
    },
    members: () => [h1],
  });
}

it('takes a voter for gone that is named by another device than the main one', () => {
  const absence = absenceWith(1);
  expect(absence.isVoterGone(h1, main)).toBe(false);
  expect(absence.isVoterGone(h1, other)).toBe(true);
  expect(absence.isGone(h1, other)).toBe(false);
  expect(absence.isAnythingGone()).toBe(true);
  expect(absenceWith(0).isAnythingGone()).toBe(false);
});
