// The cgroup of one guest. It has the weight and the limit, and holds QEMU with its helpers, but never its guard. A limited
// guest has its vCPUs in a cgroup below, so that they cannot use up the time that QEMU needs to answer.

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { VmId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { CpuShare, GuestCpu } from '../../ports/hypervisor/cpu-share.ts';
import type { GuestAccess } from '../guest-access.ts';
import type { QmpObject } from '../qmp/qmp.ts';
import { cgroupOf, type GuestCgroups, textOf, vcpusName } from './guest-cgroups.ts';

const periodUs = 100_000;
/** What QEMU's own threads may use beyond the limit, in cores. */
const allowance = 0.04;
/** Only ratios count. With this divisor the kernel's range holds the highest weight for 50 vCPUs, and the default for all. */
const weightDivisor = 5;
const maxWeight = 10_000;
/** The weight of a guest that starts or exits, which both have time limits. */
const transitWeight = 100;
const prepareTimeoutMs = 1000;

const quotaOf = (cores: number | null): string =>
  `${cores === null ? 'max' : Math.round(cores * periodUs)} ${periodUs}`;

const write = (folder: string, file: string, value: string | number): Promise<void> =>
  writeFile(join(folder, file), `${value}`, { flag: 'r+' });

async function create(folder: string): Promise<void> {
  await mkdir(folder).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EEXIST') throw error;
  });
  await write(folder, 'cgroup.type', 'threaded');
}

interface Options extends Pick<GuestAccess, 'vm' | 'clock' | 'log' | 'qmp'> {
  readonly id: VmId;
  /** Null: this host cannot use cgroups. */
  readonly cgroups: GuestCgroups | null;
  pid(): number | null;
}

export class GuestCgroup implements GuestCpu {
  readonly #options: Options;
  #share: CpuShare | null = null;
  #isEnding = false;

  constructor(options: Options) {
    this.#options = options;
  }

  get canShare(): boolean {
    return this.#options.cgroups !== null;
  }

  /** Returns the guard's options that start the guest in its cgroup. Without them the guest starts all the same, and
   * `setShare` moves it there. */
  async prepare(): Promise<string[]> {
    const { cgroups, id, clock } = this.#options;
    if (cgroups === null) return [];
    const prepared = this.#change(async (folder) => {
      await create(folder);
      await this.#lift(folder);
    });
    await settlesWithin(clock, prepareTimeoutMs, prepared.catch(this.#warn));
    return ['--cgroup', cgroups.folderOf(id)];
  }

  async setShare(share: CpuShare): Promise<boolean> {
    if (!this.canShare || this.#isEnding) return true;
    const { cpus, weight, limit, isInOperation } = share;
    // A QEMU that does not answer still gets its limit.
    const threads = limit === null ? null : await this.#vcpuThreads().catch(() => []);
    await this.#change(async (folder) => {
      const pid = this.#options.pid();
      if (pid === null || this.#isEnding) return;
      await create(folder);
      // An earlier release has started it, or its guard could not enter the cgroup.
      if (cgroupOf(pid) !== folder) await write(folder, 'cgroup.procs', pid);
      const total = Math.round((weight * cpus) / weightDivisor);
      await write(folder, 'cpu.weight', Math.min(maxWeight, total));
      await this.#limitVcpus(folder, limit, threads ?? []);
      const isFree = limit === null || (isInOperation && threads?.length !== 0);
      await write(folder, 'cpu.max', quotaOf(isFree ? null : limit + allowance));
      this.#share = share;
    });
    return threads === null || threads.length >= cpus;
  }

  pace(): number {
    const { cgroups, id } = this.#options;
    if (cgroups === null) return 1;
    const pressure = textOf(join(cgroups.folderOf(id), 'cpu.pressure'));
    const waited = /^some avg10=([\d.]+)/.exec(pressure)?.[1];
    if (waited !== undefined) return 1 - Number(waited) / 100;
    // The kernel does not measure pressure.
    const { limit = null, cpus = 1 } = this.#share ?? {};
    return limit === null ? 1 : Math.min(1, limit / cpus);
  }

  /** The guest is about to exit. Its own threads free its memory, which must not take longer under a limit. */
  release(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#change((folder) => this.#lift(folder)).catch(() => undefined); // it may have no cgroup
  }

  /** For a guest that has no process left. */
  remove(): void {
    this.#isEnding = true;
    void this.#options.cgroups?.remove(this.#options.id);
  }

  async #vcpuThreads(): Promise<number[]> {
    const vcpus = (await this.#options.qmp().execute('query-cpus-fast')) as readonly QmpObject[];
    const threads = vcpus.map((vcpu) => Number(vcpu['thread-id']));
    // A jailed QEMU is not trusted, and the kernel would also move a thread of the daemon or of another guest.
    const isOwn = (thread: number): boolean =>
      textOf(`/proc/${this.#options.pid()}/task/${thread}/comm`) !== '';
    return threads.slice(0, limits.maxCpus).filter(isOwn);
  }

  async #limitVcpus(folder: string, limit: number | null, threads: number[]): Promise<void> {
    const vcpus = join(folder, vcpusName);
    if (limit === null && textOf(join(vcpus, 'cpu.max')) === '') return;
    await write(folder, 'cgroup.subtree_control', '+cpu');
    await create(vcpus);
    await write(vcpus, 'cpu.max', quotaOf(limit));
    const inside = new Set(textOf(join(vcpus, 'cgroup.threads')).split('\n').map(Number));
    for (const thread of new Set(threads)) {
      if (!inside.has(thread)) await write(vcpus, 'cgroup.threads', thread);
    }
  }

  async #lift(folder: string): Promise<void> {
    await write(folder, 'cpu.max', quotaOf(null));
    await this.#limitVcpus(folder, null, []);
    const weight = Number(textOf(join(folder, 'cpu.weight')));
    await write(folder, 'cpu.weight', Math.max(weight, transitWeight));
  }

  async #change(work: (folder: string) => Promise<void>): Promise<void> {
    const { cgroups, id } = this.#options;
    await cgroups?.changes.run(() => work(cgroups.folderOf(id)));
  }

  readonly #warn = (error: unknown): void => {
    const { log, vm } = this.#options;
    log.warn('cannot create the cgroup of a guest', { vm, error: String(error) });
  };
}
