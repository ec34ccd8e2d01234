// The values and limits of the settings of a VM's machine and of its labels. `settings/table.ts` declares the settings.

export const guestSystems = ['linux', 'windows', 'other'] as const;
export type GuestSystem = (typeof guestSystems)[number];

/** Their product is the number of vCPUs. */
export type Topology = {
  readonly sockets: number;
  readonly cores: number;
  readonly threads: number;
};

export interface VmSize {
  readonly cpus: number;
  readonly memoryBytes: number;
}

/** Each addition of memory to a running guest takes one. vhost-net maps at most 64 regions. */
export const memorySlots = 32;

export function canGrow({
  maxCpus,
  maxMemoryBytes,
}: {
  maxCpus?: number;
  maxMemoryBytes?: number;
} = {}): boolean {
  return (maxCpus ?? maxMemoryBytes) !== undefined;
}

/** A topology follows by its number of sockets, if the vCPUs fill them. */
export function withSize<Vm extends { readonly topology?: Topology }>(
  vm: Vm,
  { cpus, memoryBytes }: VmSize,
): Vm {
  const { topology } = vm;
  const sockets = cpus / cpusOf({ ...topology, sockets: 1 });
  const follows = topology !== undefined && Number.isInteger(sockets);
  return { ...vm, cpus, memoryBytes, ...(follows && { topology: { ...topology, sockets } }) };
}

export const tagPattern = '^[A-Za-z0-9_][A-Za-z0-9_.:=+/-]{0,63}$';
export const maxTags = 32;
export const maxDescriptionLength = 4096;

/** The entry of a record's `needs` for machine settings, disk settings, a second CD-ROM and single boot devices. */
export const guestDevicesNeed = 'guest-devices';

/** The number of vCPUs; 1 without a topology. */
export function cpusOf({ sockets = 1, cores = 1, threads = 1 }: Partial<Topology> = {}): number {
  return sockets * cores * threads;
}

/** The UUID of a VM whose id is 128 bits in hexadecimal, else null. */
export function uuidOf(vm: string): string | null {
  const hex = vm.replaceAll('-', '').toLowerCase();
  if (!/^[0-9a-f]{32}$/.test(hex)) return null;
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}

/** With the UUID that the guest sees, also if nobody has chosen one. */
export function withUuid<Spec extends { readonly uuid?: string }>(spec: Spec, vm: string): Spec {
  const uuid = spec.uuid ?? uuidOf(vm);
  return uuid === null ? spec : { ...spec, uuid };
}

export const maxShutdownGraceMs = 3_600_000;
