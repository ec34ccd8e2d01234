// The disk of a VM that boots writer.s, as a file on the storage server.

import { type EmulatedMachine, until } from './rig.ts';

const pageBytes = 4096;

export class WriterDisk {
  readonly #nas: EmulatedMachine;
  readonly #file: string;

  constructor(nas: EmulatedMachine, file: string) {
    this.#nas = nas;
    this.#file = file;
  }

  async create(): Promise<void> {
    await this.#nas.sh(
      `install -D -m 666 /machine/writer ${this.#file}; truncate -s 1M ${this.#file}`,
    );
  }

  async #page(number: number): Promise<{ boot: number; counter: number }> {
    const words = await this.#nas.sh(`od -An -tu4 -j ${number * pageBytes} -N 8 ${this.#file}`);
    const [boot = 0, counter = 0] = words.split(/\s+/).map(Number);
    return { boot, counter };
  }

  /** How many guests have started on the disk. */
  async boots(): Promise<number> {
    return (await this.#page(1)).boot;
  }

  /** Resolves when the guest of that boot has written once more. */
  async untilWrites(boot: number): Promise<void> {
    const before = await this.#page(boot + 1);
    await until(`guest ${boot} writes to ${this.#file}`, async () => {
      const now = await this.#page(boot + 1);
      return now.boot === boot && now.counter > before.counter;
    });
  }

  /** False if a guest has overwritten what its successor wrote. The last guest must have begun to write. */
  async isIntact(): Promise<boolean> {
    for (let boot = await this.boots(); boot > 1; boot -= 1) {
      if ((await this.#page(boot)).boot !== boot) return false;
    }
    return true;
  }
}
