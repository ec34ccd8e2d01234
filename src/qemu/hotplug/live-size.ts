// Adds vCPUs and DIMMs to a running guest, by ACPI hot-plug. The launch record lists each from before it is plugged, and
// `settle` drops those that QEMU does not have, so a daemon may die at any step.

import { pinningMs } from '../../model/passthrough/pinning.ts';
import { formatSize } from '../../model/quantities.ts';
import { memorySlots, type VmSize } from '../../model/vm/machine-settings.ts';
import { cpuProperties, dimmProperties, nothingAdded } from '../devices/added-size.ts';
import type { GuestAccess } from '../guest-access.ts';
import { type AddedDevices, presentSize, type StartedMachine } from '../machine-launch.ts';
import { ifRefused, type QmpObject, textOf } from '../qmp/qmp.ts';
import { deviceIds } from '../qmp/queries.ts';
import { guestFailed } from '../run-files.ts';

const plugTimeoutMs = 5000;
const MiB = 2 ** 20;
const GiB = 2 ** 30;

/** Linux ignores memory that does not fill its blocks. They have up to 2 GiB if its boot memory ends at 64 GiB or above,
 * which includes the hole of 2 GiB for PCI. */
function memoryBlockBytes(bootBytes: number): number {
  return bootBytes < 62 * GiB ? 128 * MiB : 2 * GiB;
}

/** The caller runs one method at a time. */
export class LiveSize {
  readonly #access: GuestAccess;

  constructor(access: GuestAccess) {
    this.#access = access;
  }

  async settle(): Promise<void> {
    const { qmp, record } = this.#access;
    const machine = record()?.machine;
    if (machine?.added === undefined) return;
    const { added } = machine;
    const ids = await deviceIds(qmp());
    const cpus = added.cpus.filter((_, index) => ids.includes(cpuProperties(machine, index).id));
    const dimms = added.dimms.filter((_, slot) => ids.includes(dimmProperties(slot).id));
    if (cpus.length === added.cpus.length && dimms.length === added.dimms.length) return;
    await qmp()
      .execute('object-del', { id: dimmProperties(dimms.length).memdev })
      .catch(ifRefused);
    await this.#save({ cpus, dimms });
  }

  async size(): Promise<VmSize> {
    await this.settle();
    return presentSize(this.#machine());
  }

  async grow({ cpus, memoryBytes }: VmSize): Promise<void> {
    const now = await this.size();
    if (cpus > now.cpus) await this.#addCpus(cpus - now.cpus);
    if (memoryBytes > now.memoryBytes) await this.#addDimm(memoryBytes - now.memoryBytes);
  }

  async #addCpus(count: number): Promise<void> {
    const { qmp } = this.#access;
    const machine = this.#machine();
    const { cpus } = machine.added ?? nothingAdded;
    const { cores = 1, threads = 1 } = machine.settings?.topology ?? {};
    if ((cpus.length + count) % (cores * threads) !== 0) {
      throw guestFailed(`it was started with sockets of ${cores * threads} vCPUs`);
    }
    const [slot] = (await qmp().execute('query-hotpluggable-cpus')) as readonly QmpObject[];
    const driver = textOf(slot?.['type'], '');
    await this.#save({ cpus: Array.from({ length: cpus.length + count }, () => driver) });
    for (let index = cpus.length; index < cpus.length + count; index += 1) {
      await qmp().execute('device_add', { driver, ...cpuProperties(machine, index) });
    }
  }

  async #addDimm(size: number): Promise<void> {
    const { qmp } = this.#access;
    const { memoryBytes, settings = {}, added: { dimms } = nothingAdded } = this.#machine();
    const blockBytes = memoryBlockBytes(memoryBytes);
    if (size % blockBytes !== 0) {
      throw guestFailed(
        `while it runs, its memory grows by multiples of ${formatSize(blockBytes)}`,
      );
    }
    if (dimms.length >= memorySlots) throw guestFailed(`its ${memorySlots} memory slots are full`);
    const dimm = dimmProperties(dimms.length);
    await this.#save({ dimms: [...dimms, size] });
    await qmp().execute('object-add', { 'qom-type': 'memory-backend-ram', id: dimm.memdev, size });
    // With a PCI device, QEMU pins the memory before it answers.
    const timeoutMs = plugTimeoutMs + pinningMs(settings, size);
    await qmp().execute('device_add', { driver: 'pc-dimm', ...dimm }, timeoutMs);
  }

  #machine(): StartedMachine {
    const machine = this.#access.record()?.machine;
    if (machine === undefined) throw guestFailed('the record of its start was lost');
    return machine;
  }

  #save(change: Partial<AddedDevices>): Promise<void> {
    const before = this.#machine();
    const machine = { ...before, added: { ...nothingAdded, ...before.added, ...change } };
    return this.#access.save({ machine, memoryBytes: presentSize(machine).memoryBytes });
  }
}
