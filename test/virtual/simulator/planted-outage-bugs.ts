// The planted bugs that only the seeds with outages find.

import type { PlantedBug } from './patch.ts';

export const outageBugs: readonly PlantedBug[] = [
  {
    name: 'outage: a resync deletes the good copy in the partial replica',
    why: 'a block that has rotted on the last whole replica is neither healed from it nor kept',
    file: 'model/record.ts',
    find: 'return [...retired.filter(isRetiredPartial), ...inUse];',
    replace: 'return [];',
    foundBy: ['last-copy-kept'],
    seed: 4,
    outages: true,
  },
  {
    name: 'outage: a new object has two voters',
    why: 'a second failure stops its VM, although the first host is back',
    file: 'storage/placement/placement.ts',
    find: 'voterCount(hostsNeeded(policy), hosts.length, absent.length)',
    replace: 'voterCount(hostsNeeded(policy), hosts.length, 0)',
    foundBy: ['availability'],
    outages: true,
  },
  {
    name: 'outage: a lone vote stays beside a node in maintenance',
    why: 'the loss of its host stops a VM that the other node could run',
    file: 'storage/repair/retreat/plan.ts',
    find: "record.retreat && !isOptional && canReturn ? 'return' : 'stay'",
    replace: "'stay'",
    foundBy: ['differential'],
    outages: 'differential',
  },
  {
    name: "outage: the merge of a stopped VM's disk disowns its current replica",
    why: 'the VM cannot start from that replica, although it has every write',
    file: 'storage/disk/partial/partial-steps.ts',
    find: 'const listed = upToDate.length > 0 && { upToDate };',
    replace: 'const listed = false;',
    foundBy: ['differential'],
    outages: 'differential',
  },
];
