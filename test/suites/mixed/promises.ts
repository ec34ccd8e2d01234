// Checks `undo-kept`: an item stays in the recycle bin, unless a request has had `purge` or a drive was full.

import assert from 'node:assert/strict';
import { isPurgeNeeded } from '../../../src/model/storage/recycle-bin.ts';
import type { BinItem } from '../../../src/schema/vm/recycle-bin.ts';
import type { Findings } from '../crash/findings.ts';
import type { Testbed } from './testbed.ts';

export class Promises {
  readonly #testbed: Testbed;
  readonly #findings: Findings;
  #items: BinItem[] = [];
  /** Whether a request of the present step has had `purge`. */
  #hasPurged = false;

  constructor(testbed: Testbed, findings: Findings) {
    this.#testbed = testbed;
    this.#findings = findings;
  }

  note({ binItem }: { readonly binItem?: BinItem | null }): void {
    if (binItem) this.#items.push(binItem);
  }

  /** Makes the request as a script would, and again with `purge` if it is refused for want of that. */
  async insisting(
    request: (purge: { purge?: true }) => Promise<{ readonly binItem?: BinItem | null }>,
  ): Promise<void> {
    const result = await request({}).catch((error: unknown) => {
      if (!isPurgeNeeded(error)) throw error;
      this.#findings.count('requests that needed purge');
      this.#hasPurged = true;
      return request({ purge: true });
    });
    this.note(result);
  }

  /** For the end of a step. The removed VMs come back, so that the step reads them like its other copies. */
  async check(wasFull: boolean): Promise<void> {
    const { client } = this.#testbed;
    const listed = await client.call('GET /v1/recycle-bin');
    for (const { id, kind, name } of this.#items) {
      const isKept = listed.some((one) => one.id === id && one.state !== 'purging');
      const isExcused = wasFull || (this.#hasPurged && kind !== 'vm');
      assert(isKept || isExcused, `undo-kept: the ${kind} ${name} has left the recycle bin`);
      if (isKept) this.#findings.count('checked: item of the recycle bin');
    }
    for (const { id } of listed.filter(({ kind, state }) => kind === 'vm' && state !== 'purging'))
      await client.call('POST /v1/recycle-bin/:item/restore', { item: id, body: {} });
    this.#items = listed.filter(({ kind }) => kind !== 'vm');
    this.#hasPurged = false;
  }
}
