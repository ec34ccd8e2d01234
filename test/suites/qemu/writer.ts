// Two real daemons and a witness, with one guest that writes all over a thin disk of 64 GiB (guest.c).

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { until } from '../../e2e/support/real-cluster.ts';
import { buildRelease, MixedCluster } from '../../e2e/support/releases.ts';
import { NbdClient } from '../crash/nbd-client.ts';
import { buildGuest } from '../mixed/guest.ts';

const hosts = ['host-1', 'host-2', 'host-3'];
const zones = 64;
const blockBytes = 4096;
const offsetOf = (number: number) =>
  ((number * 37) % zones) * 2 ** 30 + Math.floor(number / zones) * 128 * 1024;

/** The bus of the first disk, and further options of `vm create`. */
interface Shape {
  readonly bus?: string;
  readonly options?: readonly string[];
}

export class Writer {
  readonly cluster = new MixedCluster();
  host = 'host-1';
  #id = '';
  #sockets = 0;

  /** The disk is in the store, or a qcow2 file. With `qcow2 layers` it is in the store of a cluster whose upgrade is not finished.
   * `program` takes the place of this checkout's. */
  static async started(
    disk: 'store' | 'qcow2 layers' | 'qcow2',
    program?: string,
    { bus = 'virtio', options = [] }: Shape = {},
  ): Promise<Writer> {
    const writer = new Writer();
    const { cluster } = writer;
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') writer.#printLogs();
      return cluster.end();
    });
    cluster.program = program ?? cluster.program;
    const image = await buildGuest(cluster.folder, join(import.meta.dirname, 'guest.c'));
    const images = `  images:\n    writer: ${JSON.stringify(image)}`;
    const timings = 'timings: {leaseDuration: 50s, componentTimeout: 10s}\n';
    const first = disk === 'qcow2 layers' ? await buildRelease('fb666b244', true) : cluster.program;
    await cluster.using(first, () =>
      cluster.start(3, (config) => config.replace(/^ {2}images:.*/m, images) + timings),
    );
    if (first !== cluster.program)
      for (const host of hosts) await cluster.install(host, cluster.program);
    const path = join(cluster.folder, 'disk.qcow2');
    if (disk === 'qcow2') createUsedImage(path);
    const source = disk === 'qcow2' ? `path=${path},format=qcow2` : 'size=64GiB';
    await writer.ask(
      'vm',
      'create',
      'db',
      '--memory',
      '96MiB',
      '--boot',
      'writer',
      '--disk',
      `${source},bus=${bus}`,
      ...options,
    );
    await writer.ask('vm', 'start', 'db', '--on', writer.host);
    writer.#id = (await cluster.api(writer.host).vm('db')).id;
    await writer.writesEverywhere();
    return writer;
  }

  ask(...args: string[]): Promise<string> {
    return this.cluster.ask(this.host, ...args);
  }

  #printLogs(): void {
    for (const host of hosts) {
      const run = join(this.cluster.folder, host, 'data/run', this.#id);
      const files = [this.cluster.log(host), join(run, 'guest.log'), join(run, 'serial.log')];
      for (const file of files.filter((one) => existsSync(one)))
        console.error(`${file}:\n${readFileSync(file, 'utf8').slice(-8000)}`);
    }
  }

  get #said(): string {
    return hosts.map((host) => this.cluster.said(host, this.#id)).join('\n');
  }

  /** The last block that the guest knows to be durable. */
  get durable(): number {
    const reports = [...this.#said.matchAll(/holdfast: wrote (\d+) \1\r?$/gm)];
    return reports.reduce((last, [, number]) => Math.max(last, Number(number)), 0);
  }

  /** Afterwards the top of the disk has a table for each GiB, which a scan must read. */
  async writesEverywhere(): Promise<void> {
    const wanted = this.durable + zones + 8;
    await until('the guest has written to each zone', () => this.durable >= wanted);
  }

  /** The guest's new QEMU has none of the disk's tables in its cache. */
  async migrate(): Promise<void> {
    const to = hosts[(hosts.indexOf(this.host) + 1) % hosts.length] as string;
    await this.ask('vm', 'migrate', 'db', '--to', to);
    this.host = to;
  }

  /** Powers the guest off, and returns the last durable block. The guest must have run without a break. */
  async stop(): Promise<number> {
    await this.writesEverywhere();
    await this.ask('vm', 'stop', 'db', '--force');
    expect(this.#said.match(/holdfast: (read \d+|error.*)/g)).toEqual(['holdfast: read 0']);
    return this.durable;
  }

  /** The blocks up to `last` that the first disk of a VM or of its snapshot lacks. */
  async lost(last: number, vm = 'db', snapshot?: string): Promise<number[]> {
    const socket = join(this.cluster.folder, `export-${++this.#sockets}.sock`);
    const over = new AbortController();
    let lost: Promise<number[]> | undefined;
    const onServing = () => {
      lost = lostAt(socket, last).finally(() => over.abort());
    };
    const body = { socket, readOnly: true, ...(snapshot && { snapshot }) };
    const api = this.cluster.api(this.host);
    expect(
      await api.serveDisk({ vm, disk: 'disk0' }, body, { signal: over.signal, onServing }),
    ).toBe(null);
    return lost as Promise<number[]>;
  }
}

/** Like a file that has been in use for long, it has all of its 2048 tables, which a scan must read. */
function createUsedImage(path: string): void {
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', '-o', 'cluster_size=16k', path, '64G']);
  const input = Array.from(
    { length: 2048 },
    (_, table) => `write -qz ${32 * table + 31}M 16k\n`,
  ).join('');
  execFileSync('qemu-io', ['-t', 'unsafe', '-f', 'qcow2', path], { input });
}

async function lostAt(socket: string, last: number): Promise<number[]> {
  const nbd = await NbdClient.open(socket, 'disk0');
  const lost: number[] = [];
  try {
    for (let number = 1; number <= last; number++) {
      const written = Buffer.from(new Uint32Array(blockBytes / 4).fill(number).buffer);
      if (!written.equals(await nbd.read(offsetOf(number), blockBytes))) lost.push(number);
    }
  } finally {
    nbd.close();
  }
  return lost;
}
