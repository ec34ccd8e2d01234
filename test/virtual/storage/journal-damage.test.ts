// Whatever happens to one file of a store, the store either has all that it has acknowledged, or says that it has lost
// votes and can take a new journal.

import { describe, expect, it } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { type VoteDamage, voteDamages, voteFiles } from '../../../src/scenario/steps/stage.ts';
import { damageVotes } from '../../../src/simulator/world/disk/vote-damage.ts';
import { type Journal } from '../../../src/storage/journal/journal.ts';
import { LostVotes } from '../../../src/storage/journal/lost-votes.ts';
import { openJournal } from '../../../src/storage/journal/open-journal.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { TestDisk, VirtualClock } from '../../support/virtual-ports.ts';

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);

class Store {
  readonly clock = new VirtualClock();
  readonly disk = new TestDisk(this.clock);
  readonly log = new SilentLog();
  entries: string[] = [];
  journal!: Journal;
  readonly #host: string;
  readonly #compactionBytes: number;
  #run = this.clock.process();
  #starts = 0;

  constructor(host: string, compactionBytes = 2 ** 20) {
    this.#host = host;
    this.#compactionBytes = compactionBytes;
  }

  /** Returns why the store cannot be opened, or null. */
  async start(seed = this.#host): Promise<unknown> {
    this.#run.kill();
    this.#run = this.clock.process();
    this.#starts += 1;
    const opening = openJournal({
      disk: this.disk.attach(),
      folder: 'registers',
      host: hostId(this.#host),
      random: new SeededRandom(`${seed} ${this.#starts}`),
      log: this.log,
      clock: this.#run,
      bounds: { spareBytes: 0, compactionBytes: this.#compactionBytes },
    });
    const opened = await this.clock.wait(opening.catch((error: Error) => error));
    if (opened instanceof Error) return opened;
    this.journal = opened;
    this.entries = [];
    opened.begin(
      (entry) => this.entries.push(new TextDecoder().decode(entry)),
      () => this.entries.map(encode),
    );
    return null;
  }

  /** The last entry is the same in all stores. */
  async append(count: number): Promise<void> {
    for (let left = count; left > 0; left -= 1) {
      const text = left === 1 ? 'last' : `${this.#host} ${this.entries.length}`;
      this.entries.push(text);
      this.journal.append(encode(text), () => {});
      await this.clock.run(5);
    }
  }
}

/** A store that has run twice, with an image of its first run. */
async function used(host: string, compactionBytes?: number): Promise<Store> {
  const store = new Store(host, compactionBytes);
  await store.start();
  await store.append(4);
  store.disk.takeImage();
  await store.clock.wait(store.journal.close());
  await store.start();
  await store.append(12);
  return store;
}

const endings: Record<string, (store: Store) => Promise<void>> = {
  'a clean stop': (store) => store.clock.wait(store.journal.close()),
  'a kill': async (store) => store.disk.kill(),
  async 'a power cut'(store) {
    await store.clock.run(210);
    store.disk.cutPower('lose');
  },
};

describe.each(Object.entries(endings))('after %s', (_name, end) => {
  it.each(voteDamages)('a journal that is %s has lost votes, and can be replaced', async (how) => {
    const [store, other] = [await used('h1'), await used('h2')];
    await end(store);
    const name = damageVotes(store.disk, other.disk, { file: 'journal', how });
    for (let start = 0; start < 2; start += 1)
      expect(await store.start()).toMatchObject({ message: expect.stringContaining(`${name} `) });
    const lost = (await store.start()) as LostVotes;
    await store.clock.wait(lost.replaceJournal([encode('relearned')]));
    store.disk.cutPower('lose');
    expect([await store.start(), store.entries]).toEqual([null, ['relearned']]);
    expect(store.journal.superblock.state.store).toBe(lost.store);
  });

  it('any other file is written again', async () => {
    const files = voteFiles.filter((file) => file !== 'journal' && file !== 'age');
    const other = await used('h2');
    // The other store's superblock has the higher generation.
    for (let start = 0; start < 3; start += 1) await other.start();
    for (const damage of files.flatMap((file) =>
      voteDamages.map((how): VoteDamage => ({ file, how })),
    )) {
      const store = await used('h1', 4096);
      const acknowledged = [...new Set(store.entries)];
      await end(store);
      damageVotes(store.disk, other.disk, damage);
      const warnings = () => store.log.lines.splice(0).filter(({ level }) => level === 'warn');
      expect([damage, await store.start()]).toEqual([damage, null]);
      expect([...new Set(store.entries)]).toEqual(acknowledged);
      // An older note is what a power cut leaves, too.
      const isSilent = damage.file === 'registers.end' && damage.how === 'older';
      expect([damage, warnings().length]).toEqual([damage, isSilent ? 0 : 1]);
      await store.start();
      expect([damage, warnings()]).toEqual([damage, []]);
    }
  });
});

it('is not misled by two superblocks from before a compaction', async () => {
  const store = await used('h1', 4096);
  await store.clock.wait(store.journal.close());
  for (const name of ['superblock.a', 'superblock.b', 'journal.00000001'])
    store.disk.put(
      `registers/${name}`,
      store.disk.imagedBytesOf(`registers/${name}`) as Uint8Array,
    );
  expect(await store.start()).toBeInstanceOf(LostVotes);
});

it('is not misled by a superblock of an earlier store of the same host', async () => {
  const [earlier, store] = [await used('h1'), new Store('h1')];
  await store.start('another store');
  await store.append(2);
  const { state } = store.journal.superblock;
  damageVotes(store.disk, earlier.disk, { file: 'superblock.a', how: 'foreign' });
  expect(await store.start()).toBe(null);
  expect(store.journal.superblock.state.store).toBe(state.store);
});

it('has the new journal or none, wherever the power fails during the replacement', async () => {
  for (const cutBytes of [0, 20, 512, 600, 512 + 4096, 600 + 4096]) {
    const store = await used('h1');
    await store.clock.wait(store.journal.close());
    damageVotes(store.disk, store.disk, { file: 'journal', how: 'cut' });
    const lost = (await store.start()) as LostVotes;
    store.disk.cutPowerAfter(cutBytes);
    void lost.replaceJournal([encode('relearned')]);
    await store.clock.run(50);
    store.disk.cutPower('keep');
    const failure = await store.start();
    if (failure === null) expect(store.entries).toEqual(['relearned']);
    else expect(failure).toBeInstanceOf(LostVotes);
  }
});

it('does not bring a store back that was emptied meanwhile', async () => {
  const store = await used('h1');
  damageVotes(store.disk, store.disk, { file: 'journal', how: 'deleted' });
  const lost = (await store.start()) as LostVotes;
  store.disk.files.clear();
  await expect(store.clock.wait(lost.replaceJournal([]))).rejects.toThrow('was emptied');
  expect(store.disk.files.size).toBe(0);
});
