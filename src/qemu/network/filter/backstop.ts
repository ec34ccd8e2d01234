// Makes the packet filter fail closed. The daemon's table marks each frame that it judges, and an owned table, which outlasts
// `nft flush ruleset`, drops the frames without that mark at the ports that have rules.

import type { Log } from '../../../ports/log.ts';
import { OwnedTables } from './owned-tables.ts';
import type { TableContent } from './table.ts';

/** One bit of a packet's mark. The backstop clears it again, before the host's own rules see the packet. */
const judgedBit = 0x1000_0000;
export const markJudged = `meta mark set meta mark | ${judgedBit}`;

/** By the map in which the daemon's table looks a frame's port up. */
const sides = {
  from_guest: { hook: 'prerouting', port: 'iifname' },
  to_guest: { hook: 'postrouting', port: 'oifname' },
};

/** The name of a map, a space, and a tap's name in quotes. */
type Entry = string;

function entriesOf(content: TableContent): Set<Entry> {
  const entries = new Set<Entry>();
  for (const object of content.values())
    if (object.kind === 'element' && object.name in sides)
      entries.add(`${object.name} ${object.element.replace(/ .*/, '')}`);
  return entries;
}

function script(table: string, entries: ReadonlySet<Entry>): string[] {
  return Object.entries(sides).flatMap(([map, { hook, port }]) => {
    const taps = [...entries].flatMap((entry) => entry.split(`${map} `).slice(1));
    if (taps.length === 0) return [];
    const chain = `bridge ${table} ${hook}`;
    return [
      `add chain ${chain} { type filter hook ${hook} priority -399; }`,
      `add rule ${chain} ${port} != { ${taps.join(', ')} } accept`,
      `add rule ${chain} meta mark & ${judgedBit} == 0 drop`,
      `add rule ${chain} meta mark set meta mark ^ ${judgedBit}`,
    ];
  });
}

export class Backstop {
  readonly #tables: OwnedTables;
  #entries: ReadonlySet<Entry> = new Set();
  #isClosed = false;

  constructor(log: Log) {
    this.#tables = new OwnedTables(['bridge'], log);
  }

  /** Runs `load`, which gives the daemon's table this content. At no time is a port covered that the table does not mark. */
  async around(content: TableContent, load: () => Promise<void>): Promise<void> {
    const [before, after] = [this.#entries, entriesOf(content)];
    await this.#cover(after.intersection(before));
    await load().catch(async (error: unknown) => {
      await this.#cover(before);
      throw error;
    });
    await this.#cover(after);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#tables.set(null);
  }

  async #cover(entries: ReadonlySet<Entry>): Promise<void> {
    if (this.#isClosed || entries.symmetricDifference(this.#entries).size === 0) return;
    this.#entries = entries;
    await this.#tables.set(entries.size === 0 ? null : (table) => script(table, entries));
  }
}
