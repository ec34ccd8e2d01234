// The daemon's nftables table in the kernel. It outlives the daemon, and nothing outside it is ever changed.

import { createHash } from 'node:crypto';
import type { RuleCounts } from '../../../model/vm/port-rules.ts';
import { counterPrefix } from './firewall.ts';
import { nft } from './nft.ts';
import { changeScript, contentOf, type TableContent, type TableObject } from './table.ts';
import { TableWatch } from './table-watch.ts';

type Listed = { readonly name: string; readonly table: string; packets: number; bytes: number };

/** The caller runs one change at a time. */
export class KernelTable {
  readonly #name: string;
  /** With its family. */
  readonly #table: string;
  readonly #watch: TableWatch;
  #isTouched = false;

  /** The name depends on the run directory, because several daemons may share one network namespace. */
  constructor(runDir: string) {
    this.#name = `holdfast_${createHash('sha256').update(runDir).digest('hex').slice(0, 8)}`;
    this.#table = `bridge ${this.#name}`;
    this.#watch = new TableWatch(this.#name);
  }

  /** Whether another program has changed or deleted it since the last `replace`. Not to be asked during a change. */
  get isTouched(): boolean {
    this.#isTouched = this.#watch.hasChanged(0) || this.#isTouched;
    return this.#isTouched;
  }

  /** Rejects unless the kernel would take this content. It changes nothing. */
  async check(content: TableContent): Promise<void> {
    await nft(['--check'], this.#replacing(content));
    if (!this.#watch.works) throw new Error('changes of nftables cannot be watched');
  }

  /** An empty content deletes the table. `more` has commands for it, in which `TABLE` stands for its name. */
  async replace(content: TableContent, more: readonly string[] = []): Promise<void> {
    this.#watch.hasChanged(0);
    this.#isTouched = false;
    await this.#run([...this.#replacing(content), ...more]);
  }

  async change(before: TableContent, after: TableContent, more: readonly string[]): Promise<void> {
    const script = changeScript(this.#table, before, after);
    if (script.length > 0) await this.#run([...script, ...more]);
  }

  /** Like `change`, from what `list` has found: all rules are written anew, and the sets keep what they hold. */
  async takeOver(found: TableContent, after: TableContent, more: readonly string[]): Promise<void> {
    const maps = [...found.values()].filter(({ kind }) => kind === 'map');
    const emptied = ['add table TABLE', ...maps.map(({ name }) => `flush map TABLE ${name}`)];
    await this.#run([...emptied, ...changeScript(this.#table, found, after), ...more]);
  }

  /** The names of what an earlier daemon has left. */
  async list(): Promise<TableContent> {
    const kinds = ['chain', 'set', 'map', 'counter'] as const;
    const listed = await this.#list(kinds);
    const objects = kinds.flatMap((kind) =>
      listed
        .flatMap((item) => item[kind] ?? [])
        .map(({ name }): TableObject => ({ kind, name, declaration: '', rules: ['unknown'] })),
    );
    return contentOf(objects);
  }

  async counts(): Promise<RuleCounts> {
    const counters = (await this.#list(['counter'])).flatMap((item) => item['counter'] ?? []);
    return Object.fromEntries(
      counters.map(({ name, packets, bytes }) => [
        name.slice(counterPrefix.length),
        { packets, bytes },
      ]),
    );
  }

  async #list(kinds: readonly string[]): Promise<Partial<Record<string, Listed>>[]> {
    const output = await nft(
      ['--json', '--terse'],
      kinds.map((kind) => `list ${kind}s bridge`),
    );
    return output
      .split('\n')
      .filter(Boolean)
      .flatMap((line) => (JSON.parse(line) as { nftables: Record<string, Listed>[] }).nftables)
      .filter((item) => Object.values(item)[0]?.table === this.#name);
  }

  #replacing(content: TableContent): string[] {
    const deleted = [`add table ${this.#table}`, `delete table ${this.#table}`];
    if (content.size === 0) return deleted;
    return [
      ...deleted,
      `add table ${this.#table}`,
      ...changeScript(this.#table, new Map(), content),
    ];
  }

  async #run(script: readonly string[]): Promise<void> {
    await nft(
      [],
      script.map((line) => line.replace('TABLE', this.#table)),
    );
    this.#isTouched = this.#watch.hasChanged(1) || this.#isTouched;
  }
}
