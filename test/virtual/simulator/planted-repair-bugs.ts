// The planted bugs by which a repair destroys data that has survived.

import type { PlantedBug } from './patch.ts';

const lastCopy = { foundBy: ['last-copy-kept'], beyondPolicy: true } as const;

export const repairBugs: readonly PlantedBug[] = [
  {
    name: 'last copy: a replaced replica is deleted at once',
    why: 'its successor holds nothing yet',
    file: 'storage/disk/retire-steps.ts',
    find: 'if (left.length + aborted.length === 0) return after;',
    replace: 'if (left.length + aborted.length >= 0) return after;',
    ...lastCopy,
    seed: 22,
  },
  {
    name: 'last copy: a retired replica goes before the disk is read back',
    why: 'the replica that stays may have rotted',
    file: 'storage/disk/retired-review.ts',
    find: 'await readBack(state, mirror, regions, isWanted, isEnough);',
    replace: 'continue;',
    ...lastCopy,
    seed: 22,
  },
  {
    name: 'last copy: a resync copies a bad block over a good one',
    why: 'the returning replica has the only good copy',
    file: 'storage/mirror/copy/bad-block-copy.ts',
    find: 'remainsFor(target, own, source, stripe.hasPartials())',
    replace: 'source',
    ...lastCopy,
    seed: 30,
  },
];
