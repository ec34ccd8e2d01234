// Chooses a VM's processor from the request, the VM's size and what the hosts offer.

import type { HaHostView } from '../../../ha/api.ts';
import {
  baselineCpu,
  betterCpu,
  portableCpu,
  threadsNeedTopoext,
} from '../../../model/cpu/baseline.ts';
import { autoCpuModel, cpuChoiceOf, type GuestCpu } from '../../../model/cpu/cpu.ts';
import { canonicalFlags, flagConflict } from '../../../model/cpu/flags.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { Offer } from '../../../model/vm/capabilities.ts';
import { memorySlots } from '../../../model/vm/machine-settings.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { HostContext } from '../../context/host.ts';
import { refused } from '../../refused.ts';

export type CpuRequest = Partial<Omit<GuestCpu, 'addressBits'>>;

/** The hosts that a VM's hardware must suit. */
export interface Hypervisors {
  /** A host that is down counts with what it announced last. */
  readonly offers: readonly Offer[];
  /** Hosts that may run VMs, and have announced nothing since this daemon started. */
  readonly unknown: readonly string[];
}

export function offersOf(hosts: readonly Pick<HaHostView, 'offer'>[]): Offer[] {
  return hosts.flatMap(({ offer }) => (offer?.machineTypes.length ? [offer] : []));
}

export function hypervisorsOf({ ha, isWitness }: HostContext): Hypervisors {
  const hosts = ha.hosts();
  return {
    offers: offersOf(hosts),
    unknown: hosts
      .filter(({ host, offer }) => offer === undefined && !isWitness(host))
      .map(({ host }) => host),
  };
}

const GiB = 2 ** 30;
/** With the PCI windows, this much fits into QEMU's default of 40 address bits on every vendor. */
export const maxNarrowMemoryBytes = 976 * GiB;

/** QEMU reserves addresses for memory that may be added, and 1 GiB to align that region and each slot. */
export function addressedBytes({ memoryBytes, maxMemoryBytes }: VmSpec): number {
  return maxMemoryBytes === undefined ? memoryBytes : maxMemoryBytes + (memorySlots + 1) * GiB;
}

/** On AMD, QEMU moves the memory of a large guest above 1 TiB. The firmware takes up to an eighth of the address space
 * for PCI devices. */
function addressBitsFor(memoryBytes: number): number {
  return Math.ceil(Math.log2(((memoryBytes + 1024 * GiB) * 8) / 7));
}

function modelOf(wanted: CpuRequest, hosts: Hypervisors, before: GuestCpu | undefined): GuestCpu {
  const { offers, unknown } = hosts;
  const { cpuModel = before?.cpuModel ?? autoCpuModel } = wanted;
  if (cpuModel === before?.cpuModel) return before;
  if (cpuModel !== autoCpuModel) return { cpuModel, baseCpuFlags: wanted.baseCpuFlags ?? [] };
  if (unknown.length === 0) return baselineCpu(offers);
  if (before === undefined) return portableCpu(offers);
  const text = `cpuModel: the processor of ${unknown.join(', ')} is unknown`;
  throw new HoldfastError('unreachable', text, {
    hint: 'Try again when all hosts are up, or name a model.',
  });
}

/** `before`: the processor of an existing VM. What the request does not name stays. */
export function chooseCpu(
  spec: VmSpec,
  wanted: CpuRequest,
  hosts: Hypervisors,
  before?: GuestCpu,
): GuestCpu {
  const { offers, unknown } = hosts;
  const { cpuModel, baseCpuFlags = [] } = modelOf(wanted, hosts, before);
  const cpuFlags = canonicalFlags(wanted.cpuFlags ?? before?.cpuFlags ?? []);
  const conflict = flagConflict(cpuFlags);
  if (conflict !== null) throw refused('cpuFlags', conflict);
  const hasThreads = (spec.topology?.threads ?? 1) > 1 && unknown.length === 0;
  const forThreads = hasThreads && threadsNeedTopoext(offers) ? ['+topoext'] : [];
  const cpu = cpuChoiceOf({
    cpuModel,
    baseCpuFlags: canonicalFlags([...baseCpuFlags, ...forThreads]),
    cpuFlags,
  });
  const memoryBytes = addressedBytes(spec);
  if (memoryBytes <= maxNarrowMemoryBytes) return cpu;
  return { ...cpu, addressBits: addressBitsFor(memoryBytes) };
}

export function suggestedCpu(
  { hardware }: VmSpec,
  { offers, unknown }: Hypervisors,
): GuestCpu | null {
  return hardware && unknown.length === 0 ? betterCpu(hardware, offers) : null;
}

/** Without an IOMMU, interrupts reach only the ids 0 to 254. */
const usableApicIds = 255;

/** An APIC id has a bit field each for thread, core and socket, so counts that are no powers of two leave gaps. */
export function assertApicIds(
  vm: Pick<VmSpec, 'cpus' | 'topology' | 'maxCpus' | 'numaNodes'>,
): void {
  const { cpus, topology, maxCpus = cpus, numaNodes = 1 } = vm;
  // Without a topology, each NUMA node is a socket.
  const { cores, threads } = topology ?? { cores: maxCpus / numaNodes, threads: 1 };
  const sockets = maxCpus / (cores * threads);
  const span = (count: number): number => 2 ** Math.ceil(Math.log2(count));
  const ids = ((sockets - 1) * span(cores) + cores - 1) * span(threads) + threads;
  if (ids <= usableApicIds) return;
  const take = `vCPUs take ${ids} APIC ids, and a guest can use ${usableApicIds}`;
  if (topology === undefined) {
    const hint = 'Give the VM fewer vCPUs, or a number of nodes that is a power of two.';
    throw refused('numaNodes', `${sockets} nodes of ${cores} ${take}`, hint);
  }
  const text = `${sockets} x ${cores} x ${threads} ${take}`;
  throw refused('topology', text, 'Use powers of two for cores and threads, or no topology.');
}
