// The planted bugs that only the seeds with outages find.

import type { PlantedBug } from './patch.ts';

export const outageBugs: readonly PlantedBug[] = [
  {
    name: 'outage: a resync deletes the good copy in the partial replica',
    why: 'a block that has rotted on the last whole replica is neither healed from it nor kept',
    file: 'model/disk-copies.ts',
    find: 'return [...retired.filter(isRetiredPartial), ...inUse];',
    replace: 'return [];',
    foundBy: ['last-copy-kept'],
    seed: 4,
    outages: true,
  },
  {
    name: 'outage: a new object has two voters',
    why: 'a second failure stops its VM, although the first host is back',
    file: 'storage/placement/absent-voters.ts',
    find: 'if (store === null) return [];',
    replace: 'if (store !== undefined) return [];',
    foundBy: ['availability'],
    seed: 31,
    outages: true,
  },
  {
    name: 'outage: a lone vote stays beside a node in maintenance',
    why: 'the loss of its host stops a VM that the other node could run',
    file: 'storage/repair/retreat/plan.ts',
    find: "record.retreat && !isOptional && canReturn ? 'return' : 'stay'",
    replace: "'stay'",
    foundBy: ['differential'],
    seed: 1633,
    outages: 'differential',
  },
];
