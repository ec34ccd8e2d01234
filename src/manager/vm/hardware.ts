// Chooses a VM's machine type and CPU model so that every host can run it, and checks that some host can.

import type { HaHostView } from '../../ha/api.ts';
import { formatSize } from '../../model/quantities.ts';
import { type Offer, unmetRequirement, unmetText } from '../../model/vm/capabilities.ts';
import { type CpuModel, legacyHardware, newHardware, withCards } from '../../model/vm/hardware.ts';
import { hardDisks, objectDisks, requirementsOf, type VmSpec } from '../../model/vm/vm.ts';
import { refused } from './refused.ts';

export interface HardwareRequest {
  readonly machineType?: string;
  readonly cpuModel?: CpuModel;
}

type Hosts = readonly Pick<HaHostView, 'host' | 'offer'>[];

/** Best first. Newer models are left to the user: a host that joins later might not have them. */
const defaultCpuModels: readonly CpuModel[] = ['x86-64-v2-AES', 'x86-64-v2', 'qemu64'];

function hypervisors(hosts: Hosts): Offer[] {
  return hosts.flatMap(({ offer }) => (offer?.machineTypes.length ? [offer] : []));
}

/** The newest of the machine types that most hosts have; null if no host runs virtual machines. */
function commonMachineType(offers: readonly Offer[]): string | null {
  const count = (type: string): number =>
    offers.filter(({ machineTypes }) => machineTypes.includes(type)).length;
  const version = (type: string): number => {
    const [major = 0, minor = 0] =
      type
        .replace(/^pc-q35-/, '')
        .match(/\d+/g)
        ?.map(Number) ?? [];
    return major * 1000 + minor;
  };
  const types = [...new Set(offers.flatMap(({ machineTypes }) => machineTypes))];
  return types.sort((a, b) => count(b) - count(a) || version(b) - version(a))[0] ?? null;
}

function diskNames(spec: VmSpec): string[] {
  return hardDisks(spec.disks).map(({ name }) => name);
}

/** Returns a new VM's definition with its hardware; without, if no host runs virtual machines. */
export function withNewHardware(spec: VmSpec, wanted: HardwareRequest, hosts: Hosts): VmSpec {
  const offers = hypervisors(hosts);
  const machineType = wanted.machineType ?? commonMachineType(offers);
  if (machineType === null) return spec;
  const isCommon = (model: CpuModel): boolean =>
    offers.every(({ cpuModels }) => cpuModels.includes(model));
  const cpuModel = wanted.cpuModel ?? defaultCpuModels.find(isCommon) ?? 'qemu64';
  const hardware = newHardware(machineType, cpuModel, { disks: diskNames(spec), nics: [] });
  return { ...spec, hardware: withCards(hardware, spec.nics ?? []) };
}

/** Returns the definition with hardware that has its cards. A VM from feature level 0 keeps what its guest knows. */
export function withChangedHardware(spec: VmSpec, wanted: HardwareRequest, hosts: Hosts): VmSpec {
  const machineType =
    wanted.machineType ?? spec.hardware?.machineType ?? commonMachineType(hypervisors(hosts));
  if (machineType === null) return spec;
  const before = spec.hardware ?? legacyHardware(machineType, diskNames(spec));
  const cpuModel = wanted.cpuModel ?? before.cpuModel;
  return { ...spec, hardware: withCards({ ...before, machineType, cpuModel }, spec.nics ?? []) };
}

/** From feature level 2 on, a VM gets free ports when it is created, or when its cards change anyway. */
export function withSpareNicPorts(spec: VmSpec, level: number): VmSpec {
  if (spec.hardware === undefined || level < 2) return spec;
  return { ...spec, hardware: { ...spec.hardware, spareNicPorts: 2 } };
}

/** Throws if no host has all that the VM requires. Access to its storage may come and go, and is not checked. */
export function assertSomeHostCanRun(spec: VmSpec, hosts: Hosts): void {
  const requires = requirementsOf({ ...spec, disks: objectDisks(spec.disks) });
  if (hosts.some(({ offer }) => unmetRequirement(requires, offer) === null)) return;
  const online = hosts.filter(({ offer }) => offer !== undefined);
  const why = unmetText(requires, online) ?? 'no host that runs VMs is online';
  const bridges = [...new Set(online.flatMap(({ offer }) => offer?.bridges ?? []))].sort();
  const existing =
    bridges.length === 0 ? 'No host has a bridge' : `Existing bridges: ${bridges.join(', ')}`;
  const todo = why.includes('VLAN')
    ? 'Turn it on, on each host: `ip link set BRIDGE type bridge vlan_filtering 1`.'
    : why.includes('no bridge')
      ? `Create the bridge on the hosts, or name another. ${existing}.`
      : '`holdfast host show NAME` lists what a host offers.';
  throw refused(`No host can run VM ${spec.name}`, why, todo);
}

/** Throws if no host that the VM may run on is large enough for it, even when empty. A protected VM that runs would
 * otherwise look protected, and not come back after its next failure. */
export function assertSomeHostIsLargeEnough(spec: VmSpec, hosts: readonly HaHostView[]): void {
  const { name, cpus, memoryBytes, affinity } = spec;
  const only = affinity?.required === true ? affinity.hosts : [];
  const bound = hosts.filter(({ host }) => only.includes(host));
  const allowed = bound.length > 0 ? bound : hosts;
  const mayFit = (host: HaHostView): boolean =>
    host.silentForMs === null || (cpus <= host.cpus && memoryBytes <= host.memoryBytes);
  if (allowed.some(mayFit)) return;
  const where = bound.length > 0 ? `none of ${only.join(', ')} has` : 'none has';
  const need = `${cpus} ${cpus === 1 ? 'CPU' : 'CPUs'} and ${formatSize(memoryBytes)} of memory`;
  const todo = '`holdfast host list` shows the size of each host.';
  throw refused(`No host can run VM ${name}`, `${where} ${need}`, todo);
}
