// The planted bugs in the rules by which replicas compare their data, and by which copies are paced.

import type { PlantedBug } from './patch.ts';

const inTest = (file: string) => (title: string) => ({ foundBy: [], failingTest: { file, title } });
const ofCrash = inTest('test/virtual/storage/disk/compare-before-copy.test.ts');
const ofHoles = inTest('test/virtual/storage/disk/holes.test.ts');
const ofSurvey = inTest('src/storage/component/empty-ranges.test.ts');
const ofDecision = inTest('src/storage/mirror/copy/data-comparison.test.ts');
const ofDrain = inTest('test/virtual/cluster/devices/drain-beside-guests.test.ts');
const comparison = 'storage/mirror/copy/data-comparison.ts';

export const comparisonBugs: readonly PlantedBug[] = [
  {
    name: 'compare: the hash is a CRC',
    why: 'blocks that contain their own CRC pass for equal',
    file: 'storage/component/data-hashes.ts',
    find: 'await disk.strongHash(grain.bytes)',
    replace: 'new Uint8Array(Uint32Array.of((disk as LocalDisk).crc32(grain.bytes)).buffer)',
    ...ofCrash('same checksum'),
  },
  {
    name: 'compare: equal bytes are enough',
    why: 'a block keeps the checksum that the crash has left',
    file: 'storage/component/data-hashes.ts',
    find: "? 'unsettled' : 'bad'",
    replace: "? 'good' : 'bad'",
    ...ofCrash('durable checksums'),
  },
  {
    name: 'compare: a bad block passes for equal',
    why: 'the target keeps its mark',
    file: 'storage/component/data-hashes.ts',
    find: "length > 0) return 'bad';",
    replace: "length > 0) return 'good';",
    ...ofCrash('marked bad on the target'),
  },
  {
    name: 'compare: adopted checksums are not flushed',
    why: 'the next loss of power takes them',
    file: comparison,
    find: 'this.#isReconciliation ? [...this.#adopting] : []',
    replace: '[]',
    ...ofCrash('durable checksums'),
  },
  {
    name: 'compare: an answer outlives the opening of its replica',
    why: 'a second crash takes the adopted checksums',
    file: comparison,
    find: ' && upkeep.token === this.#before[at].token',
    replace: '',
    ...ofCrash('second crash'),
  },
  {
    name: 'compare: the replicas are not flushed first',
    why: 'a guest reads equal blocks that are only in the page cache',
    file: 'storage/mirror/copy/reconciliation.ts',
    find: 'flushAll(this.#present(), ',
    replace: 'flushAll([], ',
    ...ofCrash('makes equal blocks durable'),
  },
  {
    name: 'compare: a resync does not count a hash as a write',
    why: 'its target joins after it has lost the equal blocks',
    file: 'storage/mirror/replica-upkeep.ts',
    find: 'this.onAnswered();\n        done(hashes',
    replace: 'done(hashes',
    ...ofCrash('begins again'),
  },
  {
    name: 'survey: a write in flight is ignored',
    why: 'a write that never reaches the target lands in a hole that was skipped',
    file: 'storage/mirror/empty-query.ts',
    find: '[...written, ',
    replace: '[',
    ...ofHoles('lands after the query'),
  },
  {
    name: 'survey: a block is settled although its write has failed',
    why: 'it then counts as corrupt',
    file: 'storage/component/empty-ranges.ts',
    find: ', ...endWatch()]',
    replace: ']',
    ...ofSurvey('whose write fails meanwhile'),
  },
  {
    name: 'compare: a replica without an answer counts as equal',
    why: 'a host that does not answer keeps what it has lost',
    file: comparison,
    find: 'hashes ?? GrainHashes.blank(grains.length));',
    replace: 'hashes ?? [...answers.values()][0] ?? GrainHashes.blank(grains.length));',
    ...ofCrash('release without hashes'),
  },
  {
    name: 'compare: a block is adopted although another replica differs',
    why: 'a torn block replaces a good one',
    file: comparison,
    find: '!answers.every(',
    replace: '!answers.some(',
    ...ofDecision('every replica has the same bytes'),
  },
  {
    name: "compare: a resync adopts its source's block",
    why: 'another in-sync replica may have it good',
    file: comparison,
    find: "this.#isReconciliation || first.is(at, 'good')",
    replace: 'true',
    ...ofDecision("resync's source"),
  },
  {
    name: 'copy: zeros are found only in grains of 64 KiB',
    why: 'a thin replica takes up to 16 times the space of its source',
    file: 'storage/block/zero-runs.ts',
    find: 'isThin ? limits.blockBytes : grainBytes',
    replace: 'grainBytes',
    ...ofCrash('no more space'),
  },
  {
    name: 'copy: a drain gives way to all guests of the host',
    why: 'it slows down beside a guest on another device',
    file: 'storage/mirror/copy/repair-budget.ts',
    find: 'if (uses === undefined) return wholeHost;',
    replace: 'return wholeHost;',
    ...ofDrain('another device'),
  },
];
