// The planted bugs in the rules of overlays.

import type { PlantedBug } from './patch.ts';

const inTest = (file: string, seeds?: number) => (title: string) => ({
  foundBy: [],
  failingTest: { file, title, ...(seeds && { seeds }) },
});
const ofChain = inTest('test/virtual/storage/overlay/chain.test.ts');
const ofFlatDisk = inTest('test/virtual/storage/overlay/chain.property.test.ts', 40)('a flat disk');
const merge = 'storage/overlay/overlay-merge.ts';
const overlay = 'storage/overlay/overlay.ts';

export const overlayBugs: readonly PlantedBug[] = [
  {
    name: 'overlay: an adoption does not write the record',
    why: 'the guest writes to an overlay that the former daemon has committed as merged',
    file: 'runner/snapshots/guest-chains.ts',
    find: 'await storage.spareDisks.refresh(entry.vm, entry.epoch);',
    replace: 'void entry;',
    foundBy: ['no-lost-write'],
    failingTest: { file: 'test/virtual/cluster/snapshots/adopted-merge.test.ts', title: 'commit' },
  },
  {
    name: 'overlay: the guest writes only to it during its merge',
    why: 'what the guest writes behind the copy is lost with the overlay',
    file: 'storage/overlay/chain-writes.ts',
    find: 'top.mergeTarget === null ?',
    replace: 'top.mergeTarget !== undefined ?',
    ...ofFlatDisk,
  },
  {
    name: 'overlay: a flush never covers the target of its merge',
    why: 'a power cut after the commit loses flushed writes',
    file: merge,
    find: "this.#phase = 'durable';",
    replace: '',
    ...ofFlatDisk,
  },
  {
    name: 'overlay: a merge copies without range locks',
    why: 'its copy undoes a write of the guest',
    file: merge,
    find: 'this.#layer.locked(range, async',
    replace: 'Promise.try(async',
    ...ofFlatDisk,
  },
  {
    name: 'overlay: a merge skips the zeroed blocks',
    why: 'discarded data returns',
    file: merge,
    find: 'for (const range of zeroed) yield { range, isZeroed: true };',
    replace: '',
    ...ofChain('a discard frees the space'),
  },
  {
    name: 'overlay: a hole is punched before its bit is durable',
    why: 'after a power cut the older data shows through',
    file: 'storage/overlay/zeroed-blocks.ts',
    find: 'write(offset, bytes, true, done)',
    replace: 'write(offset, bytes, false, done)',
    ...ofFlatDisk,
  },
  {
    name: 'overlay: zeros are stored without the marker',
    why: 'the older data shows through them',
    file: overlay,
    find: 'encodeSectors(bytes, this.#marker);',
    replace: 'bytes;',
    ...ofFlatDisk,
  },
  {
    name: 'overlay: a read remembers a blank block after a write has ended',
    why: 'later reads pass over that write',
    file: overlay,
    find: 'if (changes === this.#used.changes) for',
    replace: 'for',
    ...ofFlatDisk,
  },
  {
    name: 'overlay: an unreadable bitmap counts as empty',
    why: 'the older data shows through the zeroed blocks',
    file: overlay,
    find: '...(await this.#zeroed.within(range))]',
    replace: '...(await this.#zeroed.within(range).catch(() => []))]',
    ...ofChain('a lost bitmap'),
  },
  {
    name: 'overlay: a switch does not flush the elements below',
    why: 'no later flush covers what the guest wrote before',
    file: 'storage/overlay/chain-device.ts',
    find: 'else if (!isSameTop) this.#flushBelow();',
    replace: '',
    ...ofFlatDisk,
  },
];
