// Adds vCPUs and memory to a running guest when its VM's definition has more. The larger size is reserved and recorded
// before the guest gets it, so placement, migration and saved memory never count less than the guest has.

import { asHoldfastError, isError } from '../model/errors.ts';
import { footprintOf } from '../model/ha/footprint.ts';
import type { JsonValue } from '../model/json.ts';
import { formatSize, roundSize } from '../model/quantities.ts';
import { canGrow, type VmSize, withSize } from '../model/vm/machine-settings.ts';
import { runnerService, startedWithKey, type VmSpec } from '../model/vm/vm.ts';
import type { GuestDevices } from '../ports/hypervisor/guest-devices.ts';
import type { VmView } from '../storage/api/storage.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';

const resources = [
  { key: 'cpus', max: 'maxCpus', text: (count: number) => `${count} vCPUs` },
  {
    key: 'memoryBytes',
    max: 'maxMemoryBytes',
    text: (bytes: number) => `${formatSize(bytes)} of memory`,
  },
] as const;

const isSame = (a: VmSize, b: VmSize): boolean => resources.every(({ key }) => a[key] === b[key]);

export class SizeSync {
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #entry: LocalVm;
  readonly #devices: GuestDevices;

  constructor(context: RunnerContext, vms: LocalVms, entry: LocalVm, devices: GuestDevices) {
    this.#context = context;
    this.#vms = vms;
    this.#entry = entry;
    this.#devices = devices;
  }

  /** Adds a sentence to `problems` for what the guest has not got. Returns whether nothing is left to try. */
  async sync({ spec, activeSpec }: VmView, problems: string[]): Promise<boolean> {
    if (!canGrow(activeSpec)) return true;
    let size = await this.#settle();
    let isSettled = true;
    for (const { key, max, text } of resources) {
      const limit = activeSpec[max];
      if (limit === undefined || spec[key] <= size[key]) continue;
      const wanted = { ...size, [key]: spec[key] };
      const gets = `The guest gets ${text(spec[key])}`;
      const shortage = this.#shortage(size, wanted);
      if (spec[key] > limit) {
        problems.push(
          `${gets} at the next start: it was started with a maximum of ${text(limit)}.`,
        );
      } else if (shortage !== null) {
        problems.push(
          `${gets} when its host has room, or you migrate it to one that has: ${shortage}.`,
        );
        isSettled = false;
      } else {
        const refusal = await this.#grow(wanted);
        size = await this.#settle();
        if (refusal !== null) problems.push(`${gets} at the next start: ${refusal}.`);
        else
          this.#context.emit('vm.grown', `VM ${spec.name} now has ${text(size[key])}`, this.#entry);
      }
    }
    return isSettled;
  }

  /** What this host lacks; null if nothing. */
  #shortage(size: VmSize, wanted: VmSize): string | null {
    const { self, guests } = this.#context;
    const { cpus } = guests.capacity();
    if (wanted.cpus > Math.max(cpus, size.cpus)) return `${self} has only ${cpus} CPUs`;
    const freeBytes = this.#vms.room().freeMemoryBytes;
    const bytes = (one: VmSize): number => footprintOf([one], guests.capabilities()).bytes;
    if (bytes(wanted) - bytes(size) <= freeBytes) return null;
    return `${self} has only ${roundSize(Math.max(0, freeBytes))} free`;
  }

  /** Returns why this guest cannot have the size; null if it has it now. */
  async #grow(wanted: VmSize): Promise<string | null> {
    await this.#record(wanted);
    try {
      await this.#devices.grow(wanted);
      return null;
    } catch (error) {
      if (!isError(error, 'guest-failed')) throw error;
      return asHoldfastError(error).reason;
    }
  }

  /** Records the size that the guest really has, and returns it. */
  async #settle(): Promise<VmSize> {
    const size = await this.#devices.size();
    await this.#record(size);
    return size;
  }

  async #record(size: VmSize): Promise<void> {
    const { storage } = this.#context;
    const { vm, epoch } = this.#entry;
    this.#reserve(size);
    const expected = storage.getMetadata(runnerService, startedWithKey, [vm]).values[0]?.value;
    const noted = expected as { readonly epoch: number; readonly values: VmSpec } | undefined;
    if (expected === undefined || noted?.epoch !== epoch || isSame(noted.values, size)) return;
    const value = { ...noted, values: withSize(noted.values, size) } as unknown as JsonValue;
    await storage.setMetadata(vm, runnerService, startedWithKey, value, {
      heldAtEpoch: epoch,
      expected,
    });
    this.#reserve(size); // a change of disks may have reloaded the entry meanwhile
  }

  #reserve(size: VmSize): void {
    const spec = this.#vms.spec(this.#entry);
    if (spec === null || isSame(spec, size)) return;
    this.#entry.spec = withSize(spec, size);
    this.#vms.changed(this.#entry);
  }
}
