// The program that prepares the guest of another hypervisor for KVM, by changing its disks in place.

import type { GuestDrivers } from '../model/snapshots/guest-conversion.ts';
import type { StaticAddress } from '../model/vm/cloud-init.ts';
import type { DiskBus } from '../model/vm/disk-settings.ts';
import type { UefiBuild } from '../model/vm/firmware.ts';
import type { ServedObject } from './hypervisor/disk-layers.ts';

export interface ConverterJob {
  /** In the order in which the guest finds them. Each socket serves only this job. */
  readonly disks: readonly (ServedObject & { readonly bus: DiskBus })[];
  /** Absent for BIOS. The variables are zeros until the VM's first start. */
  readonly uefi?: { readonly build: UefiBuild; readonly variables: Uint8Array } | undefined;
  /** What a Windows guest is to set at its first boot. They have passed `addressProblem`. */
  readonly addresses: readonly (StaticAddress & { readonly mac: string })[];
  readonly onStep: (text: string) => void;
  /** Polled. Once it returns an error, the job ends and rejects with that. */
  readonly obstacle: () => Error | null;
}

export interface ConverterOutcome extends GuestDrivers {
  /** Sentences without a full stop. The guest can influence them. */
  readonly notes: readonly string[];
  /** The UEFI variables with a new boot entry, if the guest needs one. */
  readonly variables?: Uint8Array;
}

export interface GuestConverter {
  /** Rejects with what this host lacks. */
  assertReady(): Promise<void>;
  /** Does not flush the disks. If it rejects, they may have any content. */
  convert(job: ConverterJob): Promise<ConverterOutcome>;
}
