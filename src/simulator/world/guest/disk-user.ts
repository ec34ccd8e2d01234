// A user who has a disk served whose VM is switched off (`holdfast disk serve`), and uses it as a guest would, but
// without a guard that stops them. What they ask under a lock that is lost must never be answered.

import type { Epoch, VmId } from '../../../model/ids.ts';
import type { ServedDisk } from '../../../ports/guests.ts';
import { type MachineClock, Process } from '../process.ts';
import { type DiskWriter, numberOf, Program, type ProgramSurroundings } from './program.ts';

export class DiskUser implements DiskWriter {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly #process: Process;
  readonly #program: Program;

  constructor(
    surroundings: ProgramSurroundings,
    clock: MachineClock,
    of: { readonly vm: VmId; readonly name: string; readonly epoch: Epoch },
    disk: ServedDisk,
  ) {
    this.vm = of.vm;
    this.name = of.name;
    this.epoch = of.epoch;
    this.#process = new Process(surroundings.time, clock);
    const disks = [{ number: numberOf(disk.name), disk }];
    const nobodyCares = () => {};
    this.#program = new Program(surroundings, this.#process, disks, this, {
      isHung: () => false,
      read: nobodyCares,
      heartbeat: nobodyCares,
      gaveUp: nobodyCares,
    });
  }

  hasOnPath(): boolean {
    return false;
  }

  end(): void {
    this.#program.end();
    this.#process.kill();
  }
}
