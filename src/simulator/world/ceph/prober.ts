// The probes of a simulated provider. Like the real ones, they ping a pool in turns, so hosts notice a single silent
// placement group at different times.

import type { CephAccess } from '../../../model/storage/storage.ts';
import type { ProbeResult } from '../../../ports/disk-provider.ts';
import type { VirtualCeph } from './ceph.ts';
import type { CephClient } from './image.ts';

/** As in a pool of 1,024 placement groups. */
const turns = 16;
/** Real hosts boot at different times. */
const turnsApart = 9;

export class VirtualProber {
  /** Such a client follows the monitors, whatever its configuration says. */
  wasConnected = false;
  readonly #ceph: VirtualCeph;
  readonly #client: CephClient;
  readonly #access: CephAccess;
  #turn: number;
  /** The groups whose last ping is unanswered. They are part of every probe. */
  #silent: readonly number[] = [];

  constructor(ceph: VirtualCeph, client: CephClient, access: CephAccess) {
    this.#ceph = ceph;
    this.#client = client;
    this.#access = access;
    this.#turn = turnsApart * ceph.numberOf(client.host);
  }

  probe(
    names: readonly string[],
    timeoutMs: number,
    inFullFor?: readonly string[],
  ): Promise<ProbeResult> {
    const { time, rados } = this.#ceph;
    const turn = (this.#turn += 1) % turns;
    const isInFull = inFullFor !== undefined || !this.wasConnected;
    const result = (): ProbeResult => {
      this.#silent = rados.silentGroups.filter(
        (group) => isInFull || group % turns === turn || this.#silent.includes(group),
      );
      return this.#result([...new Set([...names, ...(inFullFor ?? [])])]);
    };
    const first = result();
    const isSilent = ['no-monitors', 'unresponsive'].includes(first.problem?.kind ?? '');
    return new Promise((resolve) => {
      const end = () => resolve(isSilent ? result() : first);
      time.after(isSilent ? timeoutMs : 2, end, this.#client.process);
    });
  }

  #result(names: readonly string[]): ProbeResult {
    const ceph = this.#ceph;
    const { host } = this.#client;
    const found = ceph.problem(host, this.#access, this.wasConnected);
    if (found?.problem.kind === 'no-monitors') {
      const reachesOsds = this.wasConnected && ceph.osdsAnswer(host);
      return {
        problem: reachesOsds ? { ...found.problem, reachesOsds } : found.problem,
        unaffected: [],
      };
    }
    this.wasConnected ||= ceph.connectProblem(host, this.#access) === null;
    const monitors = this.wasConnected ? { monitors: ceph.monitors } : {};
    const hidden = ceph.hiddenProblem(this.#silent, names);
    if (found === null) return { ...hidden, ...monitors };
    const isUnaffected = (name: string) =>
      ceph.images
        .get(name)
        ?.groups()
        .every((group) => !found.groups.includes(group)) === true;
    const unaffected = hidden.problem === null ? names.filter(isUnaffected) : [];
    return { problem: found.problem, unaffected, ...monitors };
  }
}
