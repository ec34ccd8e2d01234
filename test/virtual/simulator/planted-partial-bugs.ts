// The planted bugs in the rules of partial replicas.

import type { PlantedBug } from './patch.ts';

const file = 'test/virtual/storage/disk/partial-replicas.test.ts';
const inTest = (title: string) => ({ foundBy: [], failingTest: { file, title } });
const partials = 'storage/disk/partial/partials.ts';
const stripePartial = 'storage/disk/partial/stripe-partial.ts';
const copy = 'storage/mirror/partial/partial-copy.ts';
const backFill = 'storage/mirror/partial/back-fill.ts';
const mergeCopy = 'storage/mirror/partial/merge-copy.ts';

export const partialBugs: readonly PlantedBug[] = [
  {
    name: 'partial replica: it is not back-filled',
    why: 'the base has missed writes before it was made',
    file: backFill,
    find: 'await this.#marked(dirty.all(), [], inFlight)',
    replace: 'await this.#marked(inFlight, [], inFlight)',
    ...inTest('before and after the partial replica was made'),
  },
  {
    name: 'partial replica: it is merged before it is complete',
    why: 'it lacks what the base has missed',
    file: partials,
    find: 'const entry = { ...added, ',
    replace: 'const entry = { ...added, isComplete: true as const, ',
    ...inTest('is not merged before it is complete'),
  },
  {
    name: 'partial replica: a flush does not wait for it',
    why: 'it can lose flushed writes',
    file: 'storage/mirror/mirror.ts',
    find: 'return isCounted ? [...replicas, partial] : replicas;',
    replace: 'return replicas;',
    ...inTest('has a write durably when a flush has completed'),
  },
  {
    name: 'partial replica: a write completes before it has left the record',
    why: 'a merge would lack that write',
    file: partials,
    find: '    if (!one.isReliedOn) {',
    replace: '    if (one.isSettled || !one.isReliedOn) {',
    ...inTest('leaves the record before a write completes'),
  },
  {
    name: 'partial replica: it is removed although no in-sync replica answers',
    why: 'it has the only copy of the newest writes',
    file: partials,
    find: '!(await Promise.all(serving.map(probe))).includes(true)',
    replace: 'false',
    ...inTest('is kept if it fails while the last whole replica is dead'),
  },
  {
    name: 'partial replica: a sector of zeros has no marker',
    why: 'the merge keeps what the base has there',
    file: copy,
    find: 'encodeSectors(bytes, this.marker)',
    replace: 'bytes',
    ...inTest('has zeros where zeros were written'),
  },
  {
    name: 'partial replica: a hole is punched before its bit is durable',
    why: 'a crash brings back what the base has there',
    file: copy,
    find: 'void this.zeroed.add(whole).then(() => unmap(landed))',
    replace: 'unmap(() => void this.zeroed.add(whole).then(landed))',
    ...inTest('a discard that a crash interrupts'),
  },
  {
    name: 'partial replica: a part of a sector is stored without the rest',
    why: 'the merge takes the whole sector',
    file: copy,
    find: 'padded.set(part, Math.max(0, block - from));',
    replace: '',
    ...inTest('writes of single bytes'),
  },
  {
    name: 'partial replica: a new writer does not catch it up',
    why: 'the last writer may have reached only one side',
    file: partials,
    find: 'if (active.size === 0) continue;',
    replace: 'if (active.size >= 0) continue;',
    ...inTest('has what the next writer has read'),
  },
  {
    name: 'partial replica: a read does not wait for the catch-up',
    why: 'a merge would undo what the guest has read',
    file: backFill,
    find: 'behind.close(regions);',
    replace: '',
    ...inTest('has what the next writer has read'),
  },
  {
    name: 'partial replica: it outlasts a writer that wrote to its base',
    why: 'the base may have a write that nobody else has',
    file: partials,
    find: ' && entry.isBaseWritten !== true;',
    replace: ';',
    ...inTest('if its base was getting writes'),
  },
  {
    name: 'partial replica: a resync of its base is not recorded',
    why: 'the base may get a write that nobody else has',
    file: stripePartial,
    find: 'if (this.mayWriteBase) return;',
    replace: 'if (base.state === "absent") return;',
    ...inTest('if its base was being resynchronised'),
  },
  {
    name: 'partial replica: the proof of its base is not checked',
    why: 'the base may have a write that a guest has seen to be absent',
    file: 'storage/mirror/partial/proof.ts',
    find: 'return sum === proof;',
    replace: 'return true;',
    ...inTest('is refused if it has a write'),
  },
  {
    name: 'partial replica: the version of its base is not checked',
    why: 'the files of the base may have gone back',
    file: stripePartial,
    find: 'if (base.openedVersion < baseVersion) return false;',
    replace: '',
    ...inTest('are no base'),
  },
  {
    name: 'partial replica: its own version is not checked',
    why: 'its files may have gone back',
    file: partials,
    find: 'copy.replica.openedVersion >= confirmed',
    replace: 'true',
    ...inTest('are no partial replica'),
  },
  {
    name: 'partial replica: an older in-sync replica is served beside it',
    why: 'the guest reads old data',
    file: 'storage/disk/disk.ts',
    find: 'partials.assertNotNewer(stripe);',
    replace: '',
    ...inTest('are not served as the last replica'),
  },
  {
    name: 'partial replica: writes go on during the merge',
    why: 'the base does not get them',
    file: 'storage/disk/partial/merge.ts',
    find: 'return mirror.holdWrites();',
    replace: 'return () => {};',
    ...inTest('a guest that waits goes on'),
  },
  {
    name: 'partial replica: the merge does not flush the base',
    why: 'the partial replica is deleted, and the base can lose what it has got',
    file: mergeCopy,
    find: 'await new Promise<void>((done) => base.flush(done));',
    replace: '',
    ...inTest('before and after the partial replica was made'),
  },
  {
    name: 'partial replica: the merge passes over a bad block',
    why: 'the guest reads the old content',
    file: mergeCopy,
    find: 'base.writeBad(offset, length, done)',
    replace: 'done()',
    ...inTest('is unreadable, not old'),
  },
  {
    name: 'partial replica: a running guest is not told of its lost writes',
    why: 'the guest has seen them acknowledged',
    file: partials,
    find: "this.#opened.get(one)?.mayHaveLost) return 'lost';",
    replace: "false) return 'lost';",
    ...inTest('a running guest learns'),
  },
];
