// The planted bugs in the retreat of votes: at least one for each rule of docs/internals/protocols/vote-retreat.md.

import type { PlantedBug } from './patch.ts';

function ofTest(title: string, file = 'test/virtual/cluster/retreat/retreat.test.ts') {
  return { foundBy: [], failingTest: { file, title } };
}

const loneVote = 'test/virtual/cluster/retreat/lone-vote.test.ts';
const withOperations = 'test/virtual/cluster/retreat/with-operations.test.ts';

export const retreatBugs: readonly PlantedBug[] = [
  {
    name: 'retreat: the return of absent hosts is not tried',
    why: 'a stopped VM cannot be started by the other node and the witness',
    file: 'storage/repair/retreat/choice.ts',
    find: '[isPresent, () => true].some(',
    replace: '[isPresent].some(',
    ...ofTest('leaves the votes of a stopped VM'),
  },
  {
    name: 'retreat: a host without a replica is not counted on',
    why: 'on three hosts, the votes go to one, and a partial replica on the third is useless',
    file: 'storage/repair/retreat/choice.ts',
    find: 'anchor?.every(takes)',
    replace: 'anchor?.some(takes)',
    ...ofTest('leaves the votes on three full hosts'),
  },
  {
    name: 'retreat: a current replica on the absent side is ignored',
    why: 'the votes leave a side that could run the VM',
    file: 'storage/repair/retreat/plan.ts',
    find: 'current.includes(id) && !hosts.includes(host)',
    replace: 'false',
    ...ofTest('leaves the votes of a stopped VM'),
  },
  {
    name: 'retreat: a new disk does not follow its VM',
    why: 'the loss of the witnesses stops a VM that has had a snapshot since',
    file: 'storage/repair/retreat/plan.ts',
    find: "record.kind === 'disk' && vm.retreat !== undefined",
    replace: 'false',
    ...ofTest('takes a new disk along'),
  },
  {
    name: 'retreat: disks move before the namespace object',
    why: 'the other side can take the lock of a VM whose disks it can no longer open',
    file: 'storage/repair/retreat/retreats.ts',
    find: '[vm, ...storedDisks(vm).flatMap((disk) => directory.disk(disk) ?? [])]',
    replace: '[...storedDisks(vm).flatMap((disk) => directory.disk(disk) ?? []), vm]',
    ...ofTest('keeps each VM whole on one side'),
  },
  {
    name: 'retreat: there is no limit',
    why: 'a flapping host causes changes of voters without end',
    file: 'storage/repair/retreat/retreats.ts',
    find: 'move.isOptional && !mayRetreat',
    replace: 'false',
    ...ofTest('flapping host'),
  },
  {
    name: 'retreat: a replica joins before its vote is back',
    why: 'the VM has two copies, and still does not survive the loss of one',
    file: 'storage/disk/in-sync-set.ts',
    find: 'mayWait && awaitsVote(',
    replace: 'false && awaitsVote(',
    ...ofTest('returns the votes before the replica is in sync'),
  },
  {
    name: 'retreat: repair plans with the retreated voters',
    why: 'it fights the retreat, and never replaces a home voter that is gone',
    file: 'storage/repair/targets.ts',
    find: '{ ...record, voters: record.retreat.home }',
    replace: 'record',
    ...ofTest('is not undone by repair'),
  },
  {
    name: 'retreat: any joint record is finished',
    why: 'new voters decide alone before they protect the lease',
    file: 'storage/repair/voter-change.ts',
    find: ' || !sameVoting(current, record)',
    replace: '',
    ...ofTest('finishes only', 'src/storage/repair/voter-change.test.ts'),
  },
  {
    name: 'retreat: a lone vote is used before any host has answered',
    why: 'a host that was restored from an image runs the VM a second time, with old data',
    file: 'storage/repair/retreat/lone-vote.ts',
    find: 'others.length === 0 ||',
    replace: 'true ||',
    ...ofTest('come back with an image', loneVote),
  },
  {
    name: 'retreat: a lone vote is used before the directories are compared',
    why: 'a restored host that hears only a witness which has forgotten it runs the VM a second time',
    file: 'storage/repair/retreat/lone-vote.ts',
    find: ' && awaited.length === 0',
    replace: '',
    ...ofTest('a witness that does not remember', loneVote),
  },
  {
    name: 'retreat: a tombstone is dropped without a former voter',
    why: 'the store of that voter still has the live record when it is put back',
    file: 'storage/directory/tombstones.ts',
    find: 'tombstone.everVoted.every(isAtHand)',
    replace: 'tombstone.voters.every(isAtHand)',
    ...ofTest('keeps those tombstones', loneVote),
  },
  {
    name: 'retreat: a higher ballot replaces the tombstone of a VM',
    why: 'a removed VM returns with the store that has its lone vote',
    file: 'storage/directory/directory.ts',
    find: 'isRevived || ',
    replace: '(isRevived && false) || ',
    ...ofTest('keeps a VM removed', withOperations),
  },
];
