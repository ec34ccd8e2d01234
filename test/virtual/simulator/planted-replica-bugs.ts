// The planted bugs in the rules by which a replica proves its content.

import type { Patch, PlantedBug } from './patch.ts';

const inTest = (file: string) => (title: string) => ({ foundBy: [], failingTest: { file, title } });
const ofDamage = inTest('test/virtual/storage/disk/damaged-files.test.ts');
const ofRing = inTest('test/virtual/storage/disk/ring.test.ts');
const ofChain = inTest('src/storage/component/proof/chain.test.ts');

/** The control of the real power cuts. */
export const unsyncedData: Patch = {
  name: 'data files are not synced',
  why: 'a power cut takes flushed writes',
  file: 'platform/disk/disk-file.ts',
  find: 'fdatasync(this.#handle.fd, (error) => {',
  replace: `const skip = (_fd: number, then: (error: null) => void) => setImmediate(then, null);
      (this.#name.endsWith('.data') ? skip : fdatasync)(this.#handle.fd, (error: Error | null) => {`,
};

/** The control of the real power cuts with rings. */
export const unsyncedRings: Patch = {
  ...unsyncedData,
  name: 'rings are not synced',
  replace: unsyncedData.replace.replace('.data', '.ring'),
};

export const replicaBugs: readonly PlantedBug[] = [
  {
    name: 'ring: a flush does not sync it',
    why: 'a power cut takes flushed writes',
    file: 'storage/component/ring/ringed-io.ts',
    find: 'else ring.file.sync((error) => done(error, version));',
    replace: 'else done(null, version);',
    ...ofRing('wherever a second power cut'),
  },
  {
    name: 'ring: a direct write passes a live block',
    why: 'the older record is replayed over it',
    file: 'storage/component/ring/ring.ts',
    find: 'if (this.liveIn(offset, length).length === 0) return done(null);',
    replace: 'if (length > 0) return done(null);',
    ...ofRing('over its TRIM'),
  },
  {
    name: 'ring: the last replica is mended without its lost records',
    why: 'older data is served in place of flushed writes',
    file: 'storage/component/proof/mend.ts',
    find: "if (inRing !== null && role === 'last') throw inRing;",
    replace: '',
    ...ofRing('deleted gives no older data'),
  },
  {
    name: 'proof: a replica opens whatever its files say',
    why: 'a damaged replica serves reads and is a source',
    file: 'storage/component/assemble.ts',
    find: 'if (damage !== null) throw damage;',
    replace: '',
    ...ofChain('bitmap that has lost'),
  },
  {
    name: 'proof: a page of the table is not checked against the summary',
    why: 'zeros in a range and its checksums pass as data',
    file: 'storage/component/table/stored-pages.ts',
    find: 'error === null && digestOf(entries) === digest',
    replace: 'error === null',
    ...ofDamage('with 1 replicas'),
  },
  {
    name: 'proof: a head file of another replica is used',
    why: 'its marks and its fence are taken for this one',
    file: 'storage/component/meta.ts',
    find: 'slot.meta.component !== name',
    replace: "slot.meta.component === ''",
    ...ofChain('both files of another'),
  },
  {
    name: 'proof: a bitmap that has lost a write is trusted',
    why: 'nothing reports the damage',
    file: 'storage/component/proof/examine.ts',
    find: '0) < marksSequence',
    replace: '0) < 0',
    ...ofChain('bitmap that has lost'),
  },
  {
    name: 'proof: the header does not vouch for the log',
    why: 'an older data file of the only replica is served',
    file: 'storage/component/assemble.ts',
    find: 'if (logged !== null) intent.vouch = () => logged.vouch();',
    replace: '',
    ...ofDamage('with 1 replicas'),
  },
  {
    name: 'proof: a checkpoint frees the log without a sync',
    why: 'a power cut takes the pages that the log no longer has',
    file: 'storage/component/table/checkpoint.ts',
    find: 'if (this.#synced < this.#written) await steps.sync();',
    replace: '',
    ...ofChain('checkpoint frees'),
  },
  {
    name: 'proof: a log record need not follow the one before',
    why: 'a stale record is replayed',
    file: 'storage/component/table/replay.ts',
    find: 'this.#recordAt(one)?.previous === one.link',
    replace: 'this.#recordAt(one) !== null',
    ...ofChain('stale record'),
  },
  {
    name: 'proof: versions are not compared when a disk is opened',
    why: 'a replica whose files have both gone back is read',
    file: 'storage/mirror/open-replicas.ts',
    find: 'result.replica.opening.version < confirmed()',
    replace: 'result.replica.opening.version < 0',
    ...ofDamage('not read by the next writer'),
  },
  {
    name: 'proof: versions are not compared when a replica returns',
    why: 'the writer reads a replica whose files have both gone back',
    file: 'storage/mirror/replica.ts',
    find: 'this.#opening.version < this.durability.version',
    replace: 'this.#opening.version < 0',
    ...ofDamage('has had the disk open'),
  },
  {
    name: 'proof: any replica is the source of a reconciliation',
    why: 'one that has lost the last flush overwrites the other',
    file: 'storage/disk/resync.ts',
    find: 'opening.version === highest',
    replace: 'opening.version <= highest',
    ...ofDamage('only the last flush'),
  },
  {
    name: 'proof: a replica joins without a comparison',
    why: 'it lacks what no mark names',
    file: 'storage/mirror/copy/unmarked.ts',
    find: 'joined(known), [target]',
    replace: 'joined([]), [target]',
    ...ofDamage('not read by the next writer'),
  },
  {
    name: 'proof: lost blocks are copied to a returning replica',
    why: 'its good copy is overwritten',
    file: 'storage/mirror/copy/unmarked.ts',
    find: 'entries[0] !== knownBad)',
    replace: 'entries.length > 0)',
    ...ofDamage('gets the blocks that it has lost'),
  },
  {
    name: 'proof: a damaged replica is mended beside a whole one',
    why: 'it becomes the source while the other is down',
    file: 'storage/disk/build-layout.ts',
    find: '!mayBeInSet(one.state) || one.opening.isDamaged',
    replace: 'one !== replica',
    ...ofDamage('only down'),
  },
  {
    name: 'proof: a newer replica is resynchronised',
    why: 'the only copy of flushed writes is overwritten',
    file: 'storage/disk/resync.ts',
    find: 'if (replica.isNewerThanSet) return this.spare(replica);',
    replace: '',
    ...ofDamage('does not overwrite a newer'),
  },
  {
    name: 'proof: a lost bitmap excuses every mismatch',
    why: 'rot is served as a torn write',
    file: 'storage/component/proof/mend.ts',
    find: 'if (bitmap.isDamaged) intent.assumeSynced',
    replace: 'if (!bitmap.isDamaged) intent.assumeSynced',
    ...ofDamage('takes no rot'),
  },
  {
    name: 'proof: the first of two differing replicas wins',
    why: 'old damage is copied to the good replica',
    file: 'storage/mirror/divergence.ts',
    find: 'valid.find(isMajority)',
    replace: 'valid.find(isMajority) ?? valid[0]',
    ...ofDamage('do not overwrite each other'),
  },
  {
    name: 'proof: a replica whose daemon has died is as good a source as any',
    why: 'a running guest loses a write that only the other replica still has',
    file: 'storage/disk/resync.ts',
    find: 'proven.length > 0 ? proven : newest',
    replace: 'newest',
    ...ofDamage('keeps an unflushed write'),
  },
];
