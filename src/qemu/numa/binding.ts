// Keeps the threads of guests on the CPUs of their home nodes, where their huge pages are. The guests of a crowded node may
// use all CPUs for a while: a core on another socket is better than a shared one.

import { readdir, readFile } from 'node:fs/promises';
import { setAffinity } from '../../platform/linux/affinity.ts';
import type { DriverEnvironment } from '../environment.ts';
import { type HomeNodes, type MachineLaunch, presentSize } from '../machine-launch.ts';
import { chooseHomeNodes, type Resident } from './home-nodes.ts';
import {
  allowedCpus,
  type CpuTimes,
  coreLoad,
  type HostNode,
  nodeOfDevice,
  readCpuTimes,
  readHostNodes,
} from './host-nodes.ts';

export interface NodeBindingOptions
  extends Pick<DriverEnvironment, 'clock' | 'log' | 'systemRoot'> {
  /** Whether guests get home nodes. Default: true. */
  readonly numa?: boolean;
}

export interface BoundGuest extends Resident {
  readonly pid: number | null;
  /** The number of vCPUs at its start. */
  readonly bootCpus: number;
}

/** A node is crowded if its cores have this load, and those of another node have less by this margin. */
const crowded = { load: 0.9, margin: 0.15 };
const releaseMs = 5 * 60_000;

export class NodeBinding {
  readonly #options: NodeBindingOptions;
  readonly #root: string;
  /** By node: until when its guests may use all CPUs. */
  readonly #releasedUntilMs = new Map<number, number>();
  /** The CPUs that a guest's threads were last given, as JSON. An administrator's own change lasts until they differ. */
  readonly #given = new WeakMap<BoundGuest, string>();
  #times: CpuTimes = new Map();

  constructor(options: NodeBindingOptions) {
    this.#options = options;
    this.#root = options.systemRoot ?? '/';
  }

  get hasSeveralNodes(): boolean {
    return readHostNodes(this.#root).length > 0;
  }

  homesFor(launch: MachineLaunch, residents: readonly Resident[]): HomeNodes | undefined {
    if (this.#options.numa === false) return undefined;
    const { assignments = [], tree } = launch.passed ?? {};
    const [card] = assignments.flatMap(({ claim }) => (claim?.node ? [] : (claim?.paths ?? [])));
    const nearId = card === undefined || tree === undefined ? null : nodeOfDevice(tree.path(card));
    const guest = { ...launch, ...presentSize(launch) };
    return chooseHomeNodes(readHostNodes(this.#root), residents, guest, nearId);
  }

  /** One round of the job. Returns the work for each guest whose CPUs have to change. */
  async review<Guest extends BoundGuest>(
    guests: readonly Guest[],
  ): Promise<{ guest: Guest; bind: () => Promise<void> }[]> {
    const homed = guests.filter(({ homeNodes }) => homeNodes !== undefined);
    if (homed.length === 0) return [];
    const nodes = readHostNodes(this.#root);
    await this.#releaseCrowded(nodes);
    return homed.flatMap((guest) => {
      const cpus = this.#cpusOf(guest, nodes);
      const given = JSON.stringify(cpus);
      if (this.#given.get(guest) === given) return [];
      const bind = async (): Promise<void> => {
        await this.#bind(guest, cpus);
        this.#given.set(guest, given);
      };
      return { guest, bind };
    });
  }

  async #releaseCrowded(nodes: readonly HostNode[]): Promise<void> {
    const { clock, log } = this.#options;
    const [before, after] = [this.#times, await readCpuTimes(this.#root)];
    this.#times = after;
    const loads = nodes.map((node) => coreLoad(node, before, after));
    const limit = Math.max(crowded.load, Math.min(...loads) + crowded.margin);
    for (const [index, { id }] of nodes.entries()) {
      if ((loads[index] ?? 0) < limit) continue;
      if (!this.#isReleased(id))
        log.info(`NUMA node ${id} is crowded, so its guests may use all processors for a while`);
      this.#releasedUntilMs.set(id, clock.now() + releaseMs);
    }
  }

  #isReleased(id: number): boolean {
    const { clock, numa } = this.#options;
    return numa === false || clock.now() < (this.#releasedUntilMs.get(id) ?? -Infinity);
  }

  /** By the guest's node; null: all. Release 0.7.0 also gave homes to guests without huge pages, and bound them. */
  #cpusOf(
    { homeNodes = [], settings }: BoundGuest,
    nodes: readonly HostNode[],
  ): (readonly number[] | null)[] {
    return homeNodes.map((home) => {
      const node = settings?.hugepages === true ? nodes.find(({ id }) => id === home) : undefined;
      return node === undefined || this.#isReleased(node.id) ? null : node.cpus;
    });
  }

  /** Binds all threads of a guest with one node, and the vCPUs' threads of a guest with several. */
  async #bind(
    { pid, bootCpus }: BoundGuest,
    cpus: readonly (readonly number[] | null)[],
  ): Promise<void> {
    if (pid === null) return;
    const all = allowedCpus(this.#root);
    const nodeOf = async (thread: string): Promise<number | null> => {
      if (cpus.length === 1) return 0;
      const name = await readFile(`/proc/${pid}/task/${thread}/comm`, 'latin1').catch(() => '');
      const [, vcpu] = /^CPU (\d+)\//.exec(name) ?? [];
      return vcpu === undefined ? null : Math.floor((Number(vcpu) * cpus.length) / bootCpus);
    };
    // The main thread is the first, so a thread that it creates meanwhile inherits from it.
    if (cpus.length === 1) await setAffinity(pid, cpus[0] ?? all);
    for (const thread of await readdir(`/proc/${pid}/task`).catch(() => [])) {
      const node = await nodeOf(thread);
      if (node !== null) await setAffinity(Number(thread), cpus[node] ?? all);
    }
  }
}
