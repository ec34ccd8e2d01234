// A bridged lab in which tests make guests, hosts and the client send and receive. No test waits a fixed time for what
// must not arrive: it sends something that must arrive the same way afterwards, and waits for that.

import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type ApiClient, createClient } from '../../../src/api/client/client.ts';
import { setGuestUplink } from '../../../src/lab/infra/guest-network.ts';
import { besideHosts, inHost } from '../../../src/lab/infra/namespaces.ts';
import { run } from '../../../src/lab/program.ts';
import { bridgedLab } from './bridged-lab.ts';
import { patienceMs } from './real-cluster.ts';

export const patiently = { timeout: patienceMs, interval: 100 };

/** What takes the commands of guest/commands.c or station.mjs. */
export class Talker {
  readonly name: string;
  readonly tell: (...lines: string[]) => Promise<unknown>;
  readonly #output: () => string;

  constructor(name: string, tell: (text: string) => unknown, output: () => string) {
    this.name = name;
    this.tell = async (...lines) => tell(`${lines.join('\n')}\n`);
    this.#output = output;
  }

  /** How often it has reported this line. */
  count(line: string): number {
    return this.#output().replaceAll('\r', '').split(`holdfast: ${line}\n`).length - 1;
  }

  has(text: string): boolean {
    return this.count(`heard ${text}`) > 0;
  }

  async reports(line: string, times = 1): Promise<void> {
    const options = { ...patiently, message: `${this.name} reports "${line}"` };
    await expect.poll(() => this.count(line), options).toBeGreaterThanOrEqual(times);
  }
}

async function station(name: string, [program = '', ...args]: readonly string[]): Promise<Talker> {
  const script = join(import.meta.dirname, 'station.mjs');
  const child = spawn(program, [...args, process.execPath, script], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  let output = '';
  child.stdout.on('data', (text) => (output += text));
  const talker = new Talker(
    name,
    (text) => child.stdin.write(text),
    () => output,
  );
  await talker.reports('ready');
  return talker;
}

export async function talkingLab(signal: AbortSignal, options: Parameters<typeof bridgedLab>[1]) {
  const lab = await bridgedLab(signal, options);
  const { cluster } = lab;
  const { id } = cluster.lab;
  const asked = () => cluster.hosts.findLast(({ daemon }) => daemon !== null) ?? cluster.host('h1');
  const cli = (line: string) => lab.holdfast(asked(), ...line.split(' '));
  const client = () => createClient([asked().socket]);
  const api: ApiClient['call'] = (...request) => client().call(...request);
  const vmOf = (name: string) => client().vm(name);
  const nft = (host: string, script: string) => run([...inHost(id, host), 'nft', script]);
  async function talkerOf(name: string): Promise<Talker> {
    const { id: vm } = await vmOf(name);
    const logs = cluster.hosts.map(({ runDir }) => join(runDir, vm, 'serial.log'));
    const type = (text: string) =>
      api('POST /v1/vms/:vm/console/input', { vm, body: { data: btoa(text) } });
    const output = () => logs.filter(existsSync).map((log) => readFileSync(log, 'latin1'));
    return new Talker(name, type, () => output().join('\n'));
  }
  return {
    ...lab,
    talkerOf,
    cli,
    api,
    vmOf,
    client: await station('client', besideHosts(id)),
    stationOn: (host: string) => station(host, inHost(id, host)),
    nft,

    /** Creates a VM with the built-in guest. */
    async guest(name: string, flags: string): Promise<Talker> {
      await cli(`vm create ${name} --memory 96MiB ${flags}`);
      return talkerOf(name);
    },

    /** The lab's crash leaves the host's kernel on the guests' segment, where it would still answer. */
    async cutPower(name: string): Promise<void> {
      const host = cluster.host(name);
      await setGuestUplink(id, cluster.hosts.indexOf(host), 'unplugged');
      await host.crash();
    },

    /** As after a real boot, the host's kernel has no rules. */
    async powerOn(name: string): Promise<void> {
      const host = cluster.host(name);
      await nft(name, 'flush ruleset');
      await setGuestUplink(id, cluster.hosts.indexOf(host), 'up');
      await host.powerOn();
      cluster.startDaemon(host);
    },

    async untilProtected(name: string): Promise<void> {
      await expect
        .poll(async () => (await vmOf(name)).protection.status, patiently)
        .toBe('protected');
    },
  };
}

export type TalkingLab = Awaited<ReturnType<typeof talkingLab>>;
