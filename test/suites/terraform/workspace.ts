// A directory in which OpenTofu runs, for a user who has nothing but `holdfast` on the PATH and a token.

import { type ChildProcess, execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { type Ran, type RealCluster, until } from '../../e2e/support/real-cluster.ts';

export const inCheckout = (path: string): string =>
  fileURLToPath(new URL(`../../../${path}`, import.meta.url));

/** `make test-terraform` runs the suite with each. */
const program = process.env['TERRAFORM'] ?? 'tofu';

export const hosts = ['host-1', 'host-2', 'host-3'];

/** Long timings, so that a busy machine causes no failover. */
export const patient = (config: string): string =>
  `${config}timings: {leaseDuration: 15s, suspectAfter: 6s, failAfter: 10s, componentTimeout: 6s}\n`;

/** The bridge of a file that runs meanwhile has only a link-local address. */
export function assertOwnNetwork(): void {
  const addresses = Object.values(networkInterfaces()).flat();
  if (addresses.some((one) => !one?.internal && !one?.address.startsWith('fe80:'))) {
    throw new Error('This suite needs a network namespace of its own: run `make test-terraform`');
  }
}

/** Turns HTTPS on, and returns the hosts' URLs. */
export async function endpointsOf(cluster: RealCluster): Promise<string[]> {
  await cluster.api('host-1').call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
  const urlOf = async (host: string) =>
    (await cluster.api(host).call('GET /v1/cluster/remote-access')).url ?? '';
  const all = () => Promise.all(hosts.map(urlOf));
  await until('all hosts serve HTTPS', async () => !(await all()).includes(''));
  return all();
}

export async function tokenOf(
  cluster: RealCluster,
  user: string,
  role: 'admin' | 'none',
): Promise<string> {
  const api = cluster.api('host-1');
  await api.call('POST /v1/users', {
    body: { name: user, role, password: 'a long enough password' },
  });
  if (role === 'none') {
    const body = { user, role: 'operator' } as const;
    await api.call('POST /v1/projects/:project/grant', { project: 'shop', body });
  }
  return (await api.call('POST /v1/tokens', { body: { name: 'tofu', user } })).token;
}

export const provider = (settings: string): string => `
  terraform {
    required_providers {
      holdfast = { source = "holdfast.invalid/local/holdfast" }
    }
  }
  provider "holdfast" {\n${settings}\n}\n`;

export class Workspace {
  readonly folder: string;
  readonly env: Record<string, string>;
  /** The OpenTofu that was started last. */
  process: ChildProcess | undefined;

  constructor(cluster: Pick<RealCluster, 'folder'>, name: string) {
    this.folder = join(cluster.folder, name);
    mkdirSync(this.folder);
    const path = [inCheckout('bin'), inCheckout(`build/${program}/bin`), dirname(process.execPath)];
    this.env = {
      PATH: [...path, '/usr/bin', '/bin'].join(':'),
      HOME: join(cluster.folder, 'home'),
      TMPDIR: this.folder,
      CHECKPOINT_DISABLE: '1',
    };
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.folder, file), text);
  }

  async init(): Promise<void> {
    expect(await this.#run('holdfast', ['terraform', 'install'])).toMatchObject({
      status: 0,
      err: '',
    });
    await this.succeeds('init');
  }

  /** The output is one line, because OpenTofu wraps its messages. */
  async tofu(command: string, ...args: string[]): Promise<{ status: number; text: string }> {
    const approval = ['apply', 'destroy'].includes(command) ? ['-auto-approve'] : [];
    // The cluster ends every process whose arguments name its folder.
    const line = [
      `-chdir=${this.folder}`,
      ...command.split(' '),
      '-no-color',
      ...approval,
      ...args,
    ];
    const { status, out, err } = await this.#run(program, line);
    return { status, text: `${out} ${err}`.replace(/\s+/g, ' ') };
  }

  succeeds(command: string, ...args: string[]): Promise<string> {
    return this.#endsWith(0, command, args);
  }

  fails(command: string, ...args: string[]): Promise<string> {
    return this.#endsWith(1, command, args);
  }

  async #endsWith(expected: number, command: string, args: readonly string[]): Promise<string> {
    const { status, text } = await this.tofu(command, ...args);
    if (status !== expected) throw new Error(`tofu ${command} has ended with ${status}: ${text}`);
    return text;
  }

  /** Only the standard output, as it is. */
  async output(...args: string[]): Promise<string> {
    return (await this.#run(program, [`-chdir=${this.folder}`, ...args])).out;
  }

  /** Neither a change nor drift. */
  async expectEmptyPlan(): Promise<string> {
    const text = await this.succeeds('plan', '-detailed-exitcode', '-out=plan');
    expect(JSON.parse(await this.succeeds('show', '-json', 'plan')).resource_drift).toBeUndefined();
    return text;
  }

  #run(program: string, args: readonly string[]): Promise<Ran> {
    return new Promise((resolve) => {
      const options = { cwd: this.folder, env: this.env, maxBuffer: 2 ** 26 };
      this.process = execFile(program, args, options, (error, out, err) => {
        resolve({ status: error === null ? 0 : Number(error.code ?? -1), out, err });
      });
      this.process.stdin?.end();
    });
  }
}
