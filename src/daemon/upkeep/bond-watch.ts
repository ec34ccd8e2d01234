// Decides which faults of bonds are worth a warning. Links come up slowly at boot, a network trial takes them down on
// purpose, and a bad cable comes and goes. So a fault counts once it was seen in half of the recent looks, and ends
// after as many good looks in a row.

import { uptime } from 'node:os';
import type { BondFault } from '../../model/monitoring/redundancy.ts';
import { readKept } from '../network/kept-layout.ts';
import { activeBonds, bondFault, type KernelFiles, kernelFiles } from './redundancy.ts';

/** With a look every 5 s, these are 30 s. */
const steadyLooks = 6;
const bootMs = 60_000;
/** It exists while a change of the network is on trial; see network/trial.ts. */
const trialFile = '/run/holdfast-network/id';

interface History {
  /** Whether each of the recent looks found a fault, oldest first. */
  readonly looks: readonly boolean[];
  readonly reported: BondFault | null;
}

export class BondWatch {
  readonly #root: string;
  readonly #files: KernelFiles;
  readonly #uptimeMs: () => number;
  /** By the bond's name; null before the first look. */
  #bonds: ReadonlyMap<string, History> | null = null;

  constructor(root = '/', uptimeMs = (): number => 1000 * uptime()) {
    this.#root = root;
    this.#files = kernelFiles(root);
    this.#uptimeMs = uptimeMs;
  }

  /** Returns the faults to report. */
  async look(): Promise<BondFault[]> {
    const names = await activeBonds(this.#files);
    const isUnsettled = this.#uptimeMs() < bootMs || (await this.#files.text(trialFile)) !== null;
    this.#bonds = isUnsettled ? (this.#bonds ?? new Map()) : await this.#next(names);
    return [...this.#bonds.values()].flatMap(({ reported }) => reported ?? []);
  }

  async #next(names: readonly string[]): Promise<Map<string, History>> {
    const next = new Map<string, History>();
    const layout = names.length === 0 ? null : (await readKept(this.#root)).layout;
    for (const name of names) {
      const wanted = layout?.[name];
      const ports = wanted?.type === 'bond' ? wanted.ports.length : 0;
      const fault = await bondFault(this.#files, name, ports);
      // A new daemon believes its first look, so that its restart does not end a warning and raise it again.
      const before = this.#bonds?.get(name) ?? { looks: [], reported: this.#bonds ? null : fault };
      next.set(name, advanced(before, fault));
    }
    return next;
  }
}

function advanced({ looks: before, reported }: History, fault: BondFault | null): History {
  const looks = [...before, fault !== null].slice(-2 * steadyLooks);
  if (reported === null)
    return { looks, reported: looks.filter(Boolean).length >= steadyLooks ? fault : null };
  return looks.slice(-steadyLooks).includes(true)
    ? { looks, reported: fault ?? reported }
    : { looks: [], reported: null };
}
