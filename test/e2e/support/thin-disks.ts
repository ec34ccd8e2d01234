// Runs every operation that copies a disk on one with 4 MiB of data, in a cluster of its own. A test counts their
// requests, and bench/sparse.ts takes their CPU time.

import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse, stringify } from 'yaml';
import type { ApiClient } from '../../../src/api/client/client.ts';
import { Tools } from './disk-service.ts';
import { RealCluster, until, withSlowGuests } from './real-cluster.ts';

const MiB = 2 ** 20;
/** The large one is the target of a move to a file, and files on ext4 end just below 16 TiB. */
export const thinSizes = { small: 2 ** 30, large: 2 ** 44 - MiB };
const host = 'host-1';

export type Meter = (operation: string, work: () => Promise<unknown>) => Promise<void>;

/** With few heartbeats, so that idle daemons cost little. */
function quiet(config: string): string {
  const settings = parse(withSlowGuests(config));
  const timings = {
    heartbeatInterval: '3s',
    suspectAfter: '12s',
    failAfter: '15s',
    leaseDuration: '20s',
    componentTimeout: '10s',
  };
  return stringify({
    ...settings,
    timings,
    capacity: { ...settings.capacity, overcommitRatio: 100_000 },
  });
}

function restoreFrom(repository: string): string {
  const newest = readdirSync(join(repository, 'backups')).sort().at(-1);
  return `backup restore ${newest} --from ${repository} --as copy`;
}

export class ThinDisks {
  readonly cluster = new RealCluster();
  readonly standbySite = new RealCluster();
  readonly #tools = new Tools(this.cluster.folder);
  readonly #sizeBytes: number;
  readonly #measure: Meter;
  readonly #isChecked: boolean;
  /** The byte that fills each MiB of data, by its offset. The first 65 MiB belong to the guest. */
  readonly #content = new Map<number, number>();

  /** `isChecked`: the bytes of each result are checked. */
  constructor(sizeBytes: number, measure: Meter, isChecked: boolean) {
    this.#sizeBytes = sizeBytes;
    this.#measure = measure;
    this.#isChecked = isChecked;
  }

  async run(parts: readonly Part[] = allParts): Promise<void> {
    try {
      await this.#import();
      for (const part of allParts) if (parts.includes(part)) await this[part]();
    } finally {
      await Promise.all([this.cluster.end(), this.standbySite.end()]);
    }
  }

  async copies(): Promise<void> {
    await this.#step('export', `disk export db/disk0 ${this.#at('out.qcow2')} --force`);
    await this.#step('clone', 'vm clone db copy');
    await this.#checkCopy();
  }

  async backups(): Promise<void> {
    const [near, far, site] = [this.#at('near'), this.#at('far'), this.standbySite];
    await this.#step('backup', `backup create db --to ${near}`);
    await this.#step('copy of backups', `backup copy --from ${near} --to ${far}`);
    await this.#step('restore', restoreFrom(far));
    await this.#checkCopy();
    await site.start(1, quiet);
    await this.#ask('policy create one --failures-to-tolerate 0 --stripes 2', site);
    await this.#ask(`backup repository add near ${near}`, site);
    await this.#step('standby', 'standby add db --from near --policy one --rpo 24h', site);
    await this.#write([0.3, 0], [0.4, 9]);
    await this.#step('second backup', `backup create db --to ${near}`);
    await this.#step('standby update', 'standby update db', site);
    const point = (await site.api(host).vm('db')).spec.snapshots?.at(-1);
    await this.#check(`db/disk0 --snapshot ${point?.name}`, site);
    await site.stopDaemon(host);
  }

  async policies(): Promise<void> {
    await this.#ask('vm clone db copy');
    await this.#ask('policy create wide --failures-to-tolerate 0 --stripes 3');
    await this.#ask('policy create two --failures-to-tolerate 1 --stripes 3');
    await this.#measure('change of policy', () => this.#setPolicy('wide', 3));
    await this.#measure('rebuild', () => this.#setPolicy('two', 6));
    await this.#checkCopy();
  }

  async snapshots(): Promise<void> {
    await this.#ask('snapshot create db first');
    await this.#write([0.7, 0], [0.8, 7]);
    await this.#ask('snapshot create db second');
    await this.#step('clone of a snapshot', 'vm clone db copy --snapshot second');
    await this.#checkCopy();
    await this.#readLayers('2 snapshots');
    const content = new Map(this.#content);
    await this.#write([0.8, 9]);
    await this.#step('revert', 'snapshot revert db second --yes');
    for (const [offset, byte] of content) this.#content.set(offset, byte);
    await this.#step('snapshot removal', 'snapshot remove db first');
    await this.#ask('snapshot remove db second --purge');
    await this.#check('db/disk0');
  }

  async moves(): Promise<void> {
    await this.#step('move to a file', `disk move db/disk0 --to ${this.#at('moved.raw')}`);
    await this.#step('move from a file', 'disk move db/disk0 --to builtin --policy one');
    await this.#check('db/disk0');
  }

  async running(): Promise<void> {
    const [repository, file] = [this.#at('live'), this.#at('live.raw')];
    await this.#ask('vm clone db guest --start');
    await until('the guest runs', async () => (await this.cluster.api(host).vm('guest')).ready);
    await this.#step('live backup', `backup create guest --to ${repository}`);
    await this.#step('second live backup', `backup create guest --to ${repository}`);
    await this.#ask('snapshot create guest live');
    await this.#step('live snapshot removal', 'snapshot remove guest live');
    await this.#step('live move to a file', `disk move guest/disk0 --to ${file}`);
    await this.#ask('vm stop guest --force');
    if (!this.#isChecked) return;
    await this.#checkImage(file, 'raw');
    await this.#ask(restoreFrom(repository));
    await this.#checkCopy();
  }

  /** A whole pass of the disk's host. */
  async scrub(): Promise<void> {
    const hosts = [...this.cluster.daemons.keys()];
    const restart = async (scrubInterval: string): Promise<void> => {
      await Promise.all(hosts.map((one) => this.cluster.stopDaemon(one)));
      for (const one of hosts) {
        const file = this.#at(`${one}/config.yaml`);
        const settings = parse(readFileSync(file, 'utf8'));
        writeFileSync(
          file,
          stringify({ ...settings, timings: { ...settings.timings, scrubInterval } }),
        );
      }
      await Promise.all(hosts.map((one) => this.cluster.boot(one)));
    };
    async function passOf(api: ApiClient, host: string): Promise<void> {
      const beganMs = performance.now();
      for (; ; await sleep(1000)) {
        const waitedMs = performance.now() - beganMs;
        const scrub = (await api.hosts()).find(({ name }) => name === host)?.devices?.[0]?.scrub;
        if (scrub?.completed && scrub.ageMs + 1000 < waitedMs)
          return assert.deepEqual(scrub.skipped, []);
      }
    }
    const { components } = await this.cluster
      .api(host)
      .call('GET /v1/objects/:object', { object: 'db/disk0' });
    const owner = String(components[0]?.host);
    const nextPass = () => passOf(this.cluster.api(owner), owner);
    await restart('5s');
    await nextPass();
    await this.#measure('scrub', nextPass);
  }

  async chain(): Promise<void> {
    const api = this.cluster.api(host);
    for (let index = 0; index < 32; index += 1) {
      await api.call('POST /v1/vms/:vm/snapshots', { vm: 'db', body: { name: `s${index}` } });
      await until('the snapshot is taken', async () =>
        (await api.call('GET /v1/tasks')).tasks.every(({ endedAt }) => endedAt !== null),
      );
      if (index % 10 === 5) await this.#write([(index + 10) / 100, index], [index / 100, 0]);
    }
    await this.#readLayers('32 snapshots');
    await this.#step('removal of 1 of 32 snapshots', 'snapshot remove db s15');
    await this.#check('db/disk0');
  }

  async #import(): Promise<void> {
    const image = this.#at('in.qcow2');
    await this.cluster.start(3, quiet);
    await this.#ask('policy create one --failures-to-tolerate 0 --stripes 2');
    await this.#tools.done('qemu-img', 'create', '-fqcow2', image, String(this.#sizeBytes));
    await this.#tools.done(
      'qemu-io',
      ...this.#changes([
        [0.1, 1],
        [0.3, 2],
        [0.7, 3],
        [1, 4],
      ]),
      image,
    );
    await this.#step(
      'import',
      `vm create db --memory 96MiB --boot counter --policy one --disk from=${image}`,
    );
  }

  async #readLayers(what: string): Promise<void> {
    const repository = this.#at(what.replace(' ', '-'));
    await this.#step(
      `export with ${what}`,
      `disk export db/disk0 ${this.#at('out.qcow2')} --force`,
    );
    await this.#step(`backup with ${what}`, `backup create db --to ${repository}`);
    if (!this.#isChecked) return;
    await this.#checkImage(this.#at('out.qcow2'));
    await this.#ask(restoreFrom(repository));
    await this.#checkCopy();
  }

  async #setPolicy(policy: string, count: number): Promise<void> {
    await this.#ask(`disk set-policy copy/disk0 ${policy}`);
    await until('the disk complies', async () => {
      await sleep(1000); // each question costs the daemon some time
      const { next, problems, components } = await this.cluster
        .api(host)
        .call('GET /v1/objects/:object', { object: 'copy/disk0' });
      const active = components.filter(({ state }) => state === 'active');
      return next.length + problems.length === 0 && active.length === count;
    });
  }

  /** Arguments for qemu-io. Zeros are discarded first. */
  #changes(changes: readonly Change[]): string[] {
    return changes.flatMap(([share, byte]) => {
      const offset = (Math.floor((share * this.#sizeBytes) / MiB) - 1) * MiB;
      this.#content.set(offset, byte);
      const commands = byte === 0 ? ['discard', 'write -z -u'] : [`write -P ${byte}`];
      return commands.map((command) => `-c${command} ${offset} 1M`);
    });
  }

  async #write(...changes: Change[]): Promise<void> {
    const [socket, over] = [this.#at('disk.sock'), new AbortController()];
    const args = ['-fraw', '-dunmap', ...this.#changes(changes), `nbd+unix:///?socket=${socket}`];
    let written: Promise<unknown> | undefined;
    const onServing = (): void => {
      written = this.#tools.done('qemu-io', ...args).finally(() => over.abort());
    };
    const api = this.cluster.api(host);
    assert.equal(
      await api.serveDisk(
        { vm: 'db', disk: 'disk0' },
        { socket },
        { signal: over.signal, onServing },
      ),
      null,
    );
    await written;
  }

  async #checkCopy(): Promise<void> {
    await this.#check('copy/disk0');
    await this.#ask('vm remove copy --purge');
  }

  async #check(disk: string, site = this.cluster): Promise<void> {
    if (!this.#isChecked) return;
    const file = this.#at('check.qcow2');
    await this.#ask(`disk export ${disk} ${file}`, site);
    await this.#checkImage(file);
    rmSync(file);
  }

  /** The image has the data, and nothing else. */
  async #checkImage(file: string, format = 'qcow2'): Promise<void> {
    const reads = [...this.#content].map(([offset, byte]) => `-cread -P ${byte} ${offset} 1M`);
    await this.#tools.done('qemu-io', '-r', `-f${format}`, ...reads, file);
    const map: { start: number; length: number; zero: boolean }[] = JSON.parse(
      await this.#tools.done('qemu-img', 'map', '--output=json', `-f${format}`, file),
    );
    const data = map.filter(({ start, zero }) => !zero && start >= 65 * MiB);
    const wanted = [...this.#content.values()].filter((byte) => byte !== 0);
    assert.equal(
      data.reduce((sum, { length }) => sum + length, 0),
      wanted.length * MiB,
    );
  }

  #step(operation: string, line: string, site = this.cluster): Promise<void> {
    return this.#measure(operation, () => this.#ask(line, site));
  }

  #ask(line: string, site = this.cluster): Promise<string> {
    return site.ask(host, ...line.split(' '));
  }

  #at(name: string): string {
    return join(this.cluster.folder, name);
  }
}

/** Where a MiB ends, as a share of the disk, and the byte that fills it. */
type Change = readonly [number, number];

export const allParts = [
  'copies',
  'backups',
  'policies',
  'snapshots',
  'moves',
  'running',
  'chain',
  'scrub',
] as const;
export type Part = (typeof allParts)[number];
