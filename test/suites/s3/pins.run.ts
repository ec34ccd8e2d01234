// Pins and notes in a bucket.

import { expect, test } from 'vitest';
import { call, digest } from '../../machine/backup/fixture.ts';
import { checkPinsAndNotes, racePinWithPrune } from '../../machine/backup/pins.ts';
import { filesIn, twoStates, withMinio } from './fixture.ts';

const newBucket = withMinio();

test.each([false, true])(
  'a pin keeps its backup from prunes (versions: %s)',
  async (hasVersions) => {
    // Object Lock gives the bucket versions, and without days it locks nothing.
    const made = await newBucket(hasVersions ? { lockDays: 0 } : {});
    const at = { ...made.at, key: btoa('correct horse battery staple') };
    const { site, early } = await twoStates();
    await call(at, 'open', { create: true });
    const { id } = await early.backUp(at);
    await checkPinsAndNotes(at, id, async () =>
      expect(await site.restored(id, 'disk0', at)).toBe(digest(early.content)),
    );
    expect(await filesIn(made)).toEqual(['repository.json']);
    await racePinWithPrune(at, () => early.backUp(at));
  },
);
