// The checksum table of format 1, whose pages are rewritten in place. Nothing vouches for them. It notes the digest of each
// page that it reads or writes, so a conversion has the summary once all pages have been read.

import { limits } from '../../../model/limits.ts';
import { afterAll } from '../../../model/primitives/after-all.ts';
import type { DiskFile, Done } from '../../../ports/disk.ts';
import { bytesOf, digestOf } from '../../block/entries.ts';
import type { BlockReads } from '../block-reads.ts';
import { tableOffset } from '../layout.ts';
import { Summary } from './summary.ts';
import type { ChecksumTable, PageChange, PageRead } from './table.ts';

const { blockBytes } = limits;

export class PlainTable implements ChecksumTable {
  readonly summary = new Summary();
  readonly hasNews = false;
  readonly #file: DiskFile;
  readonly #reads: BlockReads;
  readonly #start: number;

  constructor(file: DiskFile, reads: BlockReads, sizeBytes: number) {
    this.#file = file;
    this.#reads = reads;
    this.#start = tableOffset(sizeBytes, 0);
  }

  read(index: number, entries: Uint32Array, done: PageRead): void {
    this.#reads.read(this.#start + index * blockBytes, bytesOf(entries), (error) => {
      if (error === null) this.summary.set(index, digestOf(entries));
      done(error, this.summary.get(index), false);
    });
  }

  write(changes: readonly PageChange[], done: Done): void {
    const runs = adjoining(changes);
    const landed = afterAll(runs.length + 1, done);
    for (const run of runs) {
      for (const { index, digest } of run) this.summary.set(index, digest);
      const images = run.map(({ entries }) => bytesOf(entries.slice()));
      const at = this.#start + (run[0] as PageChange).index * blockBytes;
      this.#file.write(at, images, (error) => {
        if (error === null) this.#reads.written(at, run.length * blockBytes);
        landed(error);
      });
    }
    landed(null);
  }

  syncing(): () => void {
    return nothing;
  }

  nextUsed(from: number): Promise<number> {
    return new Promise((resolve) =>
      this.#file.nextData(this.#start + from * blockBytes, (offset) =>
        resolve(Math.floor((offset - this.#start) / blockBytes)),
      ),
    );
  }

  async close(): Promise<void> {}
}

function nothing(): void {}

/** The runs of pages that follow each other in the file. */
function adjoining(changes: readonly PageChange[]): PageChange[][] {
  const runs: PageChange[][] = [];
  for (const change of changes.toSorted((a, b) => a.index - b.index)) {
    const run = runs.at(-1);
    if (run?.at(-1)?.index === change.index - 1) run.push(change);
    else runs.push([change]);
  }
  return runs;
}
