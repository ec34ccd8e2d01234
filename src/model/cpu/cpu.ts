// A guest's processor, a host's processor, and whether the host can run the guest.

import { effectiveFlags } from './flags.ts';

/** The models that every host offers. `host` passes the host's processor through; the others run on every vendor. */
export const basicCpuModels: readonly string[] = [
  'qemu64',
  'x86-64-v2',
  'x86-64-v2-AES',
  'x86-64-v3',
  'host',
];

/** In a request: the best model that all hosts can run. It is never stored. */
export const autoCpuModel = 'auto';

export const cpuModelPattern = '^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$';

export type GuestCpu = {
  readonly cpuModel: string;
  /** The flags that were chosen for the VM, such as `+pcid`. */
  readonly baseCpuFlags?: readonly string[];
  /** The user's flags, such as `+vmx` or `-pcid`. They override the others. */
  readonly cpuFlags?: readonly string[];
  /** Width of a physical address; absent: QEMU's default. */
  readonly addressBits?: number;
};

export type HostCpu = {
  /** As guests see it, such as `GenuineIntel`. */
  readonly vendor: string;
  /** The models that it can run besides the basic ones. */
  readonly models: readonly string[];
  /** By a model that it could almost run: the flags that it lacks. */
  readonly modelGaps?: Readonly<Record<string, readonly string[]>>;
  readonly flags: readonly string[];
  /** The part of `flags` that the processor lacks, but that the host shows to guests. See `synthetic-flags.ts`. */
  readonly syntheticFlags?: readonly string[];
  /** The other flags that its QEMU knows. A VM can only remove them. */
  readonly missingFlags: readonly string[];
  readonly addressBits: number;
};

export type CpuOffer = {
  /** The basic models that it can run. */
  readonly cpuModels: readonly string[];
  /** Absent if its guests are not virtual machines. */
  readonly cpu?: HostCpu;
};

export function offeredModels({ cpuModels, cpu }: CpuOffer): string[] {
  return [...cpuModels, ...(cpu?.models ?? [])];
}

/** The fields of a request that give another VM this processor. */
export function cpuChoiceOf({ cpuModel, baseCpuFlags, cpuFlags }: GuestCpu): GuestCpu {
  return {
    cpuModel,
    ...(baseCpuFlags?.length ? { baseCpuFlags } : {}),
    ...(cpuFlags?.length ? { cpuFlags } : {}),
  };
}

/** Returns only the processor of a VM's hardware. */
export function guestCpuOf(hardware: GuestCpu): GuestCpu {
  const { addressBits } = hardware;
  return { ...cpuChoiceOf(hardware), ...(addressBits === undefined ? {} : { addressBits }) };
}

/** The guest's CPU flags that this host shows to it although its processor lacks them. None for the model `host`. */
export function flagsToSynthesize(guest: GuestCpu, cpu: HostCpu | undefined): string[] {
  if (guest.cpuModel === 'host') return [];
  const states = effectiveFlags(guest);
  return (cpu?.syntheticFlags ?? []).filter((flag) => states.get(flag) === true);
}

function unmetFlag(guest: Partial<GuestCpu>, cpu: HostCpu | undefined): string | null {
  for (const [flag, isOn] of effectiveFlags(guest)) {
    const isMet = cpu?.flags.includes(flag) || (!isOn && cpu?.missingFlags.includes(flag));
    if (!isMet) return flag;
  }
  return null;
}

/** Placement asks for each VM and host, and thousands of VMs share a few lists of some thirty flags. */
const unmetFlags = new WeakMap<HostCpu, Map<string, string | null>>();
const maxCachedLists = 256;

function cachedUnmetFlag(guest: Partial<GuestCpu>, cpu: HostCpu | undefined): string | null {
  const { baseCpuFlags = [], cpuFlags = [] } = guest;
  if (baseCpuFlags.length + cpuFlags.length === 0) return null;
  if (cpu === undefined) return unmetFlag(guest, cpu);
  const known = unmetFlags.get(cpu) ?? new Map<string, string | null>();
  const key = `${baseCpuFlags.join()},${cpuFlags.join()}`;
  const cached = known.get(key);
  if (cached !== undefined) return cached;
  if (known.size >= maxCachedLists) known.clear();
  const flag = unmetFlag(guest, cpu);
  unmetFlags.set(cpu, known.set(key, flag));
  return flag;
}

/** Returns what the host lacks, such as `CPU flag pcid`; null if it can run the guest. */
export function unmetCpu(guest: Partial<GuestCpu>, offer: CpuOffer | undefined): string | null {
  const { cpuModel, addressBits = 0 } = guest;
  const cpu = offer?.cpu;
  if (cpuModel && !offer?.cpuModels.includes(cpuModel) && !cpu?.models.includes(cpuModel)) {
    const gap = cpu?.modelGaps?.[cpuModel];
    return `CPU model ${cpuModel}${Array.isArray(gap) ? ` (missing: ${gap.join(', ')})` : ''}`;
  }
  const flag = cachedUnmetFlag(guest, cpu);
  if (flag !== null) return `CPU flag ${flag}`;
  if (addressBits <= (cpu?.addressBits ?? 0)) return null;
  return `processor with the ${addressBits} address bits that this much memory needs`;
}
