// nftables tables that no other program can change, and that `nft flush ruleset` leaves alone. The kernel ties such a table to the
// socket that made it, so one nft(8) keeps running for them. They end with the daemon, and only back up ordinary tables, which do not.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { batched } from '../../../model/primitives/mutex.ts';
import { toolEnvironment } from '../../../platform/tool.ts';
import type { Log } from '../../../ports/log.ts';

/** The commands that fill the tables of this name. */
export type Filling = (table: string) => readonly string[];

/** nft refuses a whole file that names an owned table, as a saved `nft list ruleset` does. So no name lasts longer than this. */
const renameMs = 30_000;
const retryMs = 1000;
const answerMs = 30_000;
const maxComplaintLength = 200;
/** nft keeps every line in its history, so it is replaced when it has read this much. */
const maxReadBytes = 512 * 1024;

interface Owner {
  readonly nft: ChildProcessWithoutNullStreams;
  /** Of its present tables. */
  name?: string;
  readBytes: number;
}

export class OwnedTables {
  readonly #families: readonly string[];
  readonly #log: Log;
  readonly #load = batched(() => this.#loadWanted());
  #wanted: Filling | null = null;
  #owner: Owner | null = null;
  #timer: NodeJS.Timeout | undefined;
  #hasFailed = false;

  /** There is one table in each of the `families`. */
  constructor(families: readonly string[], log: Log) {
    this.#families = families;
    this.#log = log;
  }

  /** Replaces the tables in one transaction; null removes them. Never rejects: a failure is logged, and tried again. */
  set(filling: Filling | null): Promise<void> {
    this.#wanted = filling;
    return this.#load();
  }

  async #loadWanted(): Promise<void> {
    const wanted = this.#wanted;
    if (wanted === null) return await this.#release();
    try {
      await this.#replace(wanted);
      this.#hasFailed = false;
    } catch (error) {
      const why = (error as Error).message.slice(0, maxComplaintLength);
      if (!this.#hasFailed) this.#log.warn(`cannot protect rules from a flush of nftables: ${why}`);
      await this.#release();
      this.#loadAfter(this.#hasFailed ? renameMs : retryMs);
      this.#hasFailed = true;
      return;
    }
    this.#loadAfter(renameMs);
  }

  #loadAfter(ms: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#load(), ms).unref();
  }

  async #replace(filling: Filling): Promise<void> {
    // The old tables end first: of two backstops, the second would drop every frame.
    if ((this.#owner?.readBytes ?? 0) > maxReadBytes) await this.#release();
    const owner = (this.#owner ??= { nft: this.#spawn(), readBytes: 0 });
    const name = `holdfast_owned_${randomBytes(4).toString('hex')}`;
    const script = this.#families.flatMap((family) => [
      ...(owner.name === undefined ? [] : [`delete table ${family} ${owner.name}`]),
      `add table ${family} ${name} { flags owner; }`,
    ]);
    // One line is one transaction. nft says nothing if that succeeds, so the second line asks for its result.
    const lines = [
      [...script, ...filling(name)].join('; '),
      `list table ${this.#families[0]} ${name}`,
    ];
    await answerOf(owner.nft, lines, name);
    owner.name = name;
    owner.readBytes += lines.join().length;
  }

  #spawn(): ChildProcessWithoutNullStreams {
    const nft = spawn('nft', ['--interactive'], { env: toolEnvironment() });
    nft.unref();
    for (const pipe of nft.stdio) (pipe as Socket).on('error', () => {}).unref();
    nft.on('error', () => {});
    nft.on('exit', () => {
      if (this.#owner?.nft !== nft) return;
      this.#owner = null;
      this.#loadAfter(0);
    });
    return nft;
  }

  async #release(): Promise<void> {
    clearTimeout(this.#timer);
    const nft = this.#owner?.nft;
    this.#owner = null;
    if (nft?.pid === undefined || !nft.kill('SIGKILL')) return;
    nft.ref();
    await once(nft, 'exit').catch(() => undefined);
  }
}

/** Sends the lines. Resolves when nft has printed `expected`, and rejects with its first complaint. */
async function answerOf(
  nft: ChildProcessWithoutNullStreams,
  lines: readonly string[],
  expected: string,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  let printed = '';
  const onOutput = (data: Buffer): void => {
    printed += data;
    if (printed.includes(expected)) resolve();
  };
  const fail = (said: unknown): void => reject(new Error(`nft failed: ${String(said)}`));
  const onExit = (): void => fail('it has ended');
  const timer = setTimeout(() => fail('it does not answer'), answerMs);
  nft.stdout.on('data', onOutput);
  nft.stderr.on('data', fail);
  nft.on('error', fail).on('exit', onExit);
  nft.stdin.write(`${lines.join('\n')}\n`);
  await promise.finally(() => {
    clearTimeout(timer);
    nft.stdout.off('data', onOutput);
    nft.stderr.off('data', fail);
    nft.off('error', fail).off('exit', onExit);
  });
}
