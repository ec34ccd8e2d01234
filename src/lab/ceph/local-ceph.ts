// A real Ceph cluster from Debian's packages, for the lab, tests and benchmarks: a monitor, a manager and a few OSDs
// (BlueStore on sparse files), with cephx and one RBD pool.
//
// Every command names the cluster's own ceph.conf and monitor, so none can reach another Ceph.

import type { ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { ApiClient } from '../../api/client/client.ts';
import { HoldfastError } from '../../model/errors.ts';
import { run, spawnDaemon } from '../program.ts';
import { waitUntil } from '../waiting.ts';
import {
  type CephPlan,
  clientConf,
  daemonConf,
  keyringEntry,
  monitorOf,
  newKey,
} from './ceph-config.ts';

export interface LocalCephOptions extends CephPlan {
  /** Arguments to put before every command, to run it in a network namespace. */
  readonly prefix?: readonly string[];
}

/** The programs that `LocalCeph` runs. */
export const cephPrograms = ['ceph', 'ceph-mon', 'ceph-mgr', 'ceph-osd'] as const;

const commandTimeoutSeconds = 120;

export class LocalCeph {
  /** The ceph.conf for clients. */
  readonly conf: string;
  /** A user with the capabilities that the manual asks for, and its keyring. */
  readonly user = 'holdfast';
  readonly key = newKey();
  readonly keyring: string;
  /** The ceph.conf of the daemons and the administrator. */
  readonly adminConf: string;
  readonly pool: string;
  readonly fsid = randomUUID();
  readonly osds: readonly number[];
  readonly #options: LocalCephOptions;
  readonly #daemons = new Map<string, ChildProcess>();

  constructor(given: LocalCephOptions) {
    const options = { ...given, folder: resolve(given.folder) };
    this.#options = options;
    this.conf = join(options.folder, 'ceph.conf');
    this.keyring = join(options.folder, `${this.user}.keyring`);
    this.pool = options.pool.name;
    this.osds = Array.from({ length: options.osds }, (_, id) => id);
    this.adminConf = join(options.folder, 'admin.conf');
  }

  /** Resolves when the pool takes writes. Call `stop` even if it rejects. */
  async start(): Promise<void> {
    const { folder, pool } = this.#options;
    this.#writeFiles();
    const uuids = this.osds.map(() => randomUUID());
    const monitor = async (): Promise<void> => {
      const monmap = join(folder, 'monmap');
      const member = ['--addv', 'a', monitorOf(this.#options)];
      await this.#run('monmaptool', ['--create', '--fsid', this.fsid, ...member, monmap]);
      await this.#run('ceph-mon', ['--mkfs', '-i', 'a', '--monmap', monmap]);
      this.#startDaemon('mon', 'a');
      const groups = pool.placementGroups;
      await this.#script([
        ...uuids.map((uuid, id) => `osd new ${uuid} ${id}`),
        `osd pool create ${pool.name} ${groups} ${groups}`,
        `osd pool application enable ${pool.name} rbd`,
      ]);
    };
    const format = (uuid: string, id: number) => this.#format(id, uuid);
    const made = await Promise.allSettled([monitor(), ...uuids.map(format)]);
    for (const one of made) if (one.status === 'rejected') throw one.reason;
    this.startOsds(...this.osds);
    this.#startDaemon('mgr', 'x');
    // A listing asks every placement group, so it returns when all are active.
    await this.#run('rados', ['-p', pool.name, 'ls']);
  }

  /** Adds the pool to a Holdfast cluster, and resolves when all its hosts can use it. */
  async addTo(client: ApiClient, name: string, signal: AbortSignal): Promise<void> {
    const { pool, user, key } = this;
    // On a busy machine a host's check may be late. The wait below covers it.
    await client.call('POST /v1/storages', {
      body: { name, conf: this.confText, pool, user, key, force: true },
    });
    const missing = async (): Promise<string | null> => {
      const host = (await client.call('GET /v1/storages/:storage', { storage: name })).hosts.find(
        ({ state }) => state !== 'ok',
      );
      return host === undefined ? null : `${host.host}: ${host.problem ?? host.state}`;
    };
    await waitUntil('waiting for Ceph', missing, { timeoutMs: 90_000, signal, everyMs: 500 });
  }

  get confText(): string {
    return clientConf(this.#options, this.fsid);
  }

  /** Runs `ceph` as the administrator, and resolves with its output. */
  ceph(...args: readonly string[]): Promise<string> {
    return this.#run('ceph', args);
  }

  /** Runs `rbd` as the administrator, in the pool. */
  rbd(...args: readonly string[]): Promise<string> {
    return this.rbdIn(this.pool, ...args);
  }

  /** Runs `rados` as the administrator, in the pool. */
  rados(...args: readonly string[]): Promise<string> {
    return this.#run('rados', ['-p', this.pool, ...args]);
  }

  rbdIn(pool: string, ...args: readonly string[]): Promise<string> {
    return this.#run('rbd', ['-p', pool, ...args]);
  }

  /** The processes of the daemons that run. */
  get pids(): number[] {
    return [...this.#daemons.values()].flatMap(({ pid }) => pid ?? []);
  }

  osdPid(id: number): number | undefined {
    return this.#daemons.get(`osd.${id}`)?.pid;
  }

  async setMonitors(areUp: boolean): Promise<void> {
    if (areUp) this.#startDaemon('mon', 'a');
    else await this.#kill('mon.a');
  }

  startOsds(...ids: number[]): void {
    for (const id of ids) this.#startDaemon('osd', String(id));
  }

  /** With SIGKILL. The other OSDs find its port closed, and report it at once. If none is left, nobody does. */
  async stopOsds(...ids: number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.#kill(`osd.${id}`)));
  }

  /** Gives a stopped OSD an empty device, as after the replacement of a drive. */
  async wipeOsd(id: number): Promise<void> {
    const data = join(this.#options.folder, `osd-${id}`);
    const uuid = readFileSync(join(data, 'fsid'), 'utf8').trim();
    rmSync(data, { recursive: true });
    mkdirSync(data, { mode: 0o700 });
    await this.#format(id, uuid);
  }

  freezeOsds(...ids: number[]): void {
    for (const id of ids) this.#daemons.get(`osd.${id}`)?.kill('SIGSTOP');
  }

  thawOsds(...ids: number[]): void {
    for (const id of ids) this.#daemons.get(`osd.${id}`)?.kill('SIGCONT');
  }

  /** Lowers the ratio at which OSDs count as full below what they hold, or restores it. They notice within seconds. */
  async setFull(isFull: boolean): Promise<void> {
    const ratios = { nearfull: 0.85, backfillfull: 0.9, full: 0.95 };
    const commands = Object.entries(ratios).map(
      ([name, ratio]) => `osd set-${name}-ratio ${isFull ? 0.00001 : ratio}`,
    );
    await this.#script(commands);
  }

  async setKeyRevoked(isRevoked: boolean): Promise<void> {
    if (isRevoked) await this.ceph('auth', 'rm', `client.${this.user}`);
    else await this.ceph('auth', 'import', '-i', this.keyring);
  }

  /** The daemons have been sent SIGKILL when this returns its promise. */
  async stop(): Promise<void> {
    await Promise.all([...this.#daemons.keys()].map((name) => this.#kill(name)));
  }

  #format(id: number, uuid: string): Promise<string> {
    return this.#run('ceph-osd', [
      '-i',
      String(id),
      '--mkfs',
      '--osd-uuid',
      uuid,
      '--no-mon-config',
    ]);
  }

  #userEntry(): string {
    const capabilities = { mon: 'profile rbd', osd: `profile rbd pool=${this.pool}` };
    return keyringEntry(`client.${this.user}`, this.key, capabilities);
  }

  #writeFiles(): void {
    const { folder } = this.#options;
    for (const name of ['mon', 'mgr', ...this.osds.map((id) => `osd-${id}`)]) {
      mkdirSync(join(folder, name), { recursive: true, mode: 0o700 });
    }
    const all = 'allow *';
    const keys = [
      keyringEntry('mon.', newKey(), { mon: all }),
      keyringEntry('client.admin', newKey(), { mon: all, osd: all, mgr: all }),
      keyringEntry('mgr.x', newKey(), { mon: 'allow profile mgr', osd: all }),
      this.#userEntry(),
      ...this.osds.map((id) =>
        keyringEntry(`osd.${id}`, newKey(), { mon: 'allow profile osd', mgr: all, osd: all }),
      ),
    ];
    const write = (path: string, text: string) => writeFileSync(path, text, { mode: 0o600 });
    write(join(folder, 'keyring'), keys.join(''));
    write(this.keyring, this.#userEntry());
    write(this.conf, this.confText);
    write(this.adminConf, daemonConf(this.#options, this.fsid));
  }

  #command(program: string, args: readonly string[]): string[] {
    const own = ['-c', this.adminConf, '-m', monitorOf(this.#options)];
    return [...(this.#options.prefix ?? []), 'env', '-u', 'CEPH_ARGS', program, ...own, ...args];
  }

  #run(program: string, args: readonly string[], input = ''): Promise<string> {
    const limit = ['timeout', '--signal=KILL', String(commandTimeoutSeconds)];
    return run([...limit, ...this.#command(program, args)], input);
  }

  /** Runs several commands in one `ceph`, whose start takes longer than they do. It ignores their errors, so the
   * pool is listed at the end. */
  async #script(commands: readonly string[]): Promise<void> {
    const lines = [...commands, 'osd pool ls'];
    const output = await this.#run('ceph', [], `${lines.join('\n')}\n`);
    if (output.split('\n').includes(this.pool)) return;
    throw new HoldfastError('internal', `Ceph has no pool ${this.pool}: ${output}`);
  }

  #startDaemon(type: 'mon' | 'mgr' | 'osd', id: string): void {
    const name = `${type}.${id}`;
    if (this.#daemons.has(name)) return;
    const log = join(this.#options.folder, `${name}.log`);
    // Debian 13's OSDs look for their RBD class at a path that is relative to the root.
    const child = spawnDaemon(this.#command(`ceph-${type}`, ['-f', '-i', id]), log, '/');
    this.#daemons.set(name, child);
    const forget = (): void => {
      if (this.#daemons.get(name) === child) this.#daemons.delete(name);
    };
    child.once('error', forget).once('exit', forget);
  }

  async #kill(name: string): Promise<void> {
    const child = this.#daemons.get(name);
    if (child === undefined) return;
    child.ref();
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }
}
