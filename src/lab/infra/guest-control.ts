// The files through which steps control process guests (native/process-guest/control.c). Each host has a folder of them.

import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ScenarioVm } from '../../scenario/scenario.ts';

export class GuestControl {
  readonly #folder: string;
  readonly #loads = new Map<string, { readonly cpu: number; readonly memory: number }>();
  /** By VM id: the end of the latest `failStarts`. */
  readonly #timers = new Map<string, NodeJS.Timeout>();

  constructor(hostFolder: string) {
    this.#folder = join(hostFolder, 'control');
  }

  /** Creates the folder, and returns the word of the kernel line that names it to a guest. */
  enable(): string {
    mkdirSync(this.#folder, { recursive: true });
    return `holdfast.control=${this.#folder}`;
  }

  /** `forMs`: null for the rest of the run. */
  failStarts(id: string, forMs: number | null): void {
    const file = join(this.#folder, `${id}.fail`);
    writeFileSync(file, '');
    clearTimeout(this.#timers.get(id));
    if (forMs === null) return;
    this.#timers.set(id, setTimeout(() => rmSync(file, { force: true }), forMs).unref());
  }

  /** A share that is null stays as it is. */
  setLoad(
    id: string,
    { cpus, memoryBytes }: ScenarioVm,
    shares: { readonly cpu: number | null; readonly memory: number | null },
  ): void {
    const before = this.#loads.get(id);
    const cpu = shares.cpu ?? before?.cpu ?? 0;
    const memory = shares.memory ?? before?.memory ?? 0;
    this.#loads.set(id, { cpu, memory });
    const file = join(this.#folder, `${id}.load`);
    const values = [cpus, Math.round(cpu * 100), Math.round(memory * memoryBytes)];
    writeFileSync(`${file}.new`, values.join(' '));
    renameSync(`${file}.new`, file);
  }
}
