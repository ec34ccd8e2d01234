// A simulated client of `holdfast disk serve`. It uses the disk of a powered-off VM as a guest would, but no guard
// pauses it. Its requests under a lost lock must never be answered.

import type { Epoch, VmId } from '../../../model/ids.ts';
import { qcow2LayersOf } from '../../../model/snapshots/chain.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { ServedDisk } from '../../../ports/guests.ts';
import { type MachineClock, Process } from '../process.ts';
import { type DiskWriter, numberOf, Program, type ProgramSurroundings } from './program.ts';

export class DiskUser implements DiskWriter {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly #isInStore: boolean;
  readonly #topLayer: string | undefined;
  readonly #process: Process;
  readonly #program: Program;

  constructor(
    surroundings: ProgramSurroundings,
    clock: MachineClock,
    of: { readonly vm: VmId; readonly name: string; readonly epoch: Epoch },
    disk: ServedDisk,
    spec: VmSpec,
  ) {
    this.#isInStore = spec.disks.some((one) => one.name === disk.name && 'policy' in one);
    this.#topLayer = qcow2LayersOf(spec, disk.name).at(-1)?.name;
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
    this.#program.boot();
  }

  bypassesStore(): boolean {
    return !this.#isInStore;
  }

  topLayer(): string | undefined {
    return this.#topLayer;
  }

  end(): void {
    this.#program.end();
    this.#process.kill();
  }
}
