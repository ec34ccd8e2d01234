// Optional settings of a VM's machine and its labels, which exist from feature level 2 on. Defaults are not stored, so a VM
// without these settings has the hardware that it always had.

export const guestSystems = ['linux', 'windows', 'other'] as const;
export type GuestSystem = (typeof guestSystems)[number];

/** Their product is the number of vCPUs. */
export type Topology = {
  readonly sockets: number;
  readonly cores: number;
  readonly threads: number;
};

/** A change takes effect at the VM's next start. */
export interface MachineSettings {
  /** Absent: `linux`. */
  readonly os?: GuestSystem;
  /** The SMBIOS UUID, in lower case. Absent: `uuidOf` the VM's id. */
  readonly uuid?: string;
  readonly topology?: Topology;
  readonly balloon?: boolean;
  readonly watchdog?: boolean;
  /** What the running guest can grow to; absent: it cannot. From feature level 3 on. */
  readonly maxCpus?: number;
  readonly maxMemoryBytes?: number;
}

export const machineKeys = [
  'os',
  'uuid',
  'topology',
  'balloon',
  'watchdog',
  'maxCpus',
  'maxMemoryBytes',
] as const;

export interface VmSize {
  readonly cpus: number;
  readonly memoryBytes: number;
}

/** Each addition of memory to a running guest takes one. vhost-net maps at most 64 regions. */
export const memorySlots = 32;

export function canGrow({ maxCpus, maxMemoryBytes }: MachineSettings = {}): boolean {
  return (maxCpus ?? maxMemoryBytes) !== undefined;
}

/** A topology follows by its number of sockets, if the vCPUs fill them. */
export function withSize<Vm extends MachineSettings>(vm: Vm, { cpus, memoryBytes }: VmSize): Vm {
  const { topology } = vm;
  const sockets = cpus / cpusOf({ ...topology, sockets: 1 });
  const follows = topology !== undefined && Number.isInteger(sockets);
  return { ...vm, cpus, memoryBytes, ...(follows && { topology: { ...topology, sockets } }) };
}

export interface VmLabels {
  /** From feature level 3 on. */
  readonly project?: string;
  /** Sorted, each once. */
  readonly tags?: readonly string[];
  readonly description?: string;
}

export const tagPattern = '^[A-Za-z0-9_][A-Za-z0-9_.:=+/-]{0,63}$';
export const maxTags = 32;
export const maxDescriptionLength = 4096;

/** The entry of a record's `needs` for machine settings, disk settings, a second CD-ROM and single boot devices. */
export const guestDevicesNeed = 'guest-devices';

/** A count that is left out is 1. */
export type MachineRequest = Omit<MachineSettings, 'topology'> & {
  readonly topology?: Partial<Topology>;
};

/** Returns only the machine settings of `from`, in the form in which they are stored. */
export function machineSettingsOf(from: MachineRequest): MachineSettings {
  const { os = 'linux', uuid, topology, balloon, watchdog, maxCpus, maxMemoryBytes } = from;
  const { sockets = 1, cores = 1, threads = 1 } = topology ?? {};
  return {
    ...(os === 'linux' ? {} : { os }),
    ...(uuid === undefined ? {} : { uuid: uuid.toLowerCase() }),
    ...(topology === undefined ? {} : { topology: { sockets, cores, threads } }),
    ...(balloon === true ? { balloon } : {}),
    ...(watchdog === true ? { watchdog } : {}),
    ...(maxCpus === undefined ? {} : { maxCpus }),
    ...(maxMemoryBytes === undefined ? {} : { maxMemoryBytes }),
  };
}

/** Returns only the labels of `from`, in the form in which they are stored. */
export function labelsOf({ project, tags = [], description = '' }: VmLabels): VmLabels {
  return {
    ...(project === undefined ? {} : { project }),
    ...(tags.length === 0 ? {} : { tags: [...new Set(tags)].sort() }),
    ...(description === '' ? {} : { description }),
  };
}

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
