// Takes devices from the host's drivers, and gives them back. A write to sysfs waits for the driver, perhaps for ever, so a
// child process makes it. A note in the run directory tells later daemons which devices Holdfast has taken.

import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { ifMissing } from '../../model/errors.ts';
import { bootId } from '../../platform/linux/boot-id.ts';
import { runTool } from '../../platform/tool.ts';
import type { Claim } from '../machine-launch.ts';
import { vfioDriver } from './inventory.ts';
import { canResetAlone, pciFolder } from './pci-cards.ts';
import type { SystemTree } from './system-tree.ts';
import { interfacesOf, isUsbAddress, usbFolder } from './usb-devices.ts';

/** A GPU's driver takes seconds to shut down. */
export const bindTimeoutMs = 30_000;

/** The addresses of its functions. */
export const addressesOf = ({ paths }: Claim): string[] => paths.map((path) => basename(path));

export class HostDrivers {
  readonly #tree: SystemTree;
  readonly #notes: string;

  constructor(tree: SystemTree, runDir: string) {
    this.#tree = tree;
    this.#notes = join(runDir, '.taken-devices');
  }

  /** Binds each function to vfio-pci and resets it. A USB device is only noted: the guard detaches it as it passes it. */
  async take(claim: Claim): Promise<void> {
    if (claim.bus === 'usb') return this.#note(claim.address);
    if ((await this.#tree.names(vfioDriver)) === null) {
      await runTool('modprobe', ['--all', 'vfio-pci', 'vfio_iommu_type1'], {
        timeoutMs: bindTimeoutMs,
      });
    }
    // A GPU's audio function depends on its display function.
    for (const address of addressesOf(claim).toReversed()) await this.#bind(address);
    for (const folder of addressesOf(claim).map(pciFolder)) {
      if (await canResetAlone(this.#tree, folder)) await this.#write(`${folder}/reset`, '1');
    }
  }

  /** The addresses of the devices and functions that were taken. */
  taken(): Promise<string[]> {
    return readdir(this.#notes).catch(ifMissing([]));
  }

  async giveBack(address: string): Promise<void> {
    const note = join(this.#notes, address);
    if ((await readFile(note, 'utf8')) === bootId()) {
      await (isUsbAddress(address) ? this.#probeInterfaces(address) : this.#unbind(address));
    }
    await rm(note);
  }

  async #bind(address: string): Promise<void> {
    const folder = pciFolder(address);
    const driver = await this.#tree.linked(`${folder}/driver`);
    if (driver === 'vfio-pci') return; // by an earlier start, or by the admin, whose binding stays
    await this.#note(address);
    // Unlike `new_id`, this leaves other devices of the same model alone.
    await this.#write(`${folder}/driver_override`, 'vfio-pci');
    if (driver !== null) await this.#write(`${folder}/driver/unbind`, address);
    await this.#write('/sys/bus/pci/drivers_probe', address);
    if ((await this.#tree.linked(`${folder}/driver`)) !== 'vfio-pci') {
      throw new Error(`vfio-pci refuses ${address}; the kernel's log may say why`);
    }
  }

  async #unbind(address: string): Promise<void> {
    const folder = pciFolder(address);
    if ((await this.#tree.text(`${folder}/driver_override`)) === null) return;
    await this.#write(`${folder}/driver_override`, '\n');
    if ((await this.#tree.linked(`${folder}/driver`)) === 'vfio-pci') {
      await this.#write(`${folder}/driver/unbind`, address);
    }
    await this.#write('/sys/bus/pci/drivers_probe', address);
  }

  async #probeInterfaces(address: string): Promise<void> {
    for (const name of await interfacesOf(this.#tree, address)) {
      if ((await this.#tree.linked(`${usbFolder(address)}/${name}/driver`)) !== null) continue;
      await this.#write('/sys/bus/usb/drivers_probe', name);
    }
  }

  async #note(address: string): Promise<void> {
    await mkdir(this.#notes, { recursive: true, mode: 0o700 });
    await writeFile(join(this.#notes, address), bootId());
  }

  /** Settles only when the child has ended, which it cannot while the driver hangs. */
  async #write(path: string, input: string): Promise<void> {
    await runTool('tee', [this.#tree.path(path)], { input, timeoutMs: bindTimeoutMs });
  }
}
