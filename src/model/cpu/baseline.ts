// The best processor that a set of hosts has in common. The flags follow QEMU's "Recommendations for KVM CPU model
// configuration on x86 hosts".

import { type CpuOffer, cpuChoiceOf, type GuestCpu, offeredModels } from './cpu.ts';
import { archCapabilities, words } from './flags.ts';

type Hosts = readonly (CpuOffer & { readonly accelerator: string })[];

interface Vendor {
  /** QEMU's models with x86-64-v3, and those without. Newest first. */
  readonly models: readonly string[];
  readonly olderModels: readonly string[];
  readonly flags: readonly string[];
}

const intel = 'GenuineIntel';
const amdFlags = words(`
  ibpb ibrs amd-stibp amd-ssbd virt-ssbd amd-no-ssb amd-psfd stibp-always-on auto-ibrs sbpb ibpb-brtype srso-no
  lfence-always-serializing null-sel-clr-base verw-clear tsa-sq-no tsa-l1-no`);

const vendors: Readonly<Record<string, Vendor>> = {
  [intel]: {
    models: words(`
      GraniteRapids SapphireRapids ClearwaterForest SierraForest Icelake-Server Cooperlake Cascadelake-Server
      Skylake-Server Skylake-Client Broadwell Haswell`),
    olderModels: words('IvyBridge SandyBridge Snowridge Denverton Westmere Nehalem'),
    // KVM also emulates these capabilities on AMD, where no real processor has them.
    flags: ['arch-capabilities', ...archCapabilities, 'bhi-ctrl', 'rrsba-ctrl', 'ipred-ctrl'],
  },
  AuthenticAMD: {
    models: words('EPYC-Turin EPYC-Genoa EPYC-Milan EPYC-Rome EPYC'),
    olderModels: [], // the Opterons have instructions that no later processor has
    flags: amdFlags,
  },
  HygonGenuine: { models: ['Dhyana'], olderModels: [], flags: amdFlags },
};

/** Mitigations, what makes them cheap, and paravirtual spinlocks, TLB flushes and interrupts. */
const commonFlags = words(`
  spec-ctrl stibp ssbd md-clear flush-l1d pcid invpcid pdpe1gb
  kvm-pv-unhalt kvm-pv-tlb-flush kvm-pv-ipi kvm-pv-sched-yield`);

/** Recent named models have these, and the x86-64 levels do not. */
const levelFlags = words(`
  smep smap pclmulqdq rdrand rdseed rdtscp fsgsbase erms adx sha-ni 3dnowprefetch arat tsc-deadline`);

/** While TSX is off, as it is by default, the best model of Ice Lake and all later Xeons is `Icelake-Server-v2`. These are the
 * instructions that it lacks. AMX is not among them, because it also needs the CPUID leaves of a later model. */
const afterIcelakeFlags = words(`
  sha-ni avx512ifma rdpid fsrm avx-vnni avx512-bf16 avx512-fp16 serialize`);

/** Immunities of an old processor that its successors have lost, each with a flag that only the generations after those have.
 * Skylake is immune to ITS, but Cascade Lake and Ice Lake are not. Rome is immune to TSA and, without SMT, to SRSO, but Milan
 * and Genoa are not. A guest with such an immunity could not run on the newer server. */
const lostImmunities: Readonly<Record<string, string>> = {
  'its-no': 'bhi-ctrl',
  'srso-no': 'avx-vnni',
  'tsa-sq-no': 'avx-vnni',
  'tsa-l1-no': 'avx-vnni',
};

/** Whether all hosts offer the flag, and at least one processor has it. A flag that all only synthesize is of no use. */
function isCommon(hosts: Hosts, flag: string): boolean {
  return (
    hosts.every(({ cpu }) => cpu?.flags.includes(flag)) &&
    hosts.some(({ cpu }) => !cpu?.syntheticFlags?.includes(flag))
  );
}

function allHave(hosts: Hosts, model: string): boolean {
  return hosts.every((host) => offeredModels(host).includes(model));
}

/** A processor that hosts of which nothing is known most likely have too. */
export function portableCpu(hosts: Hosts): GuestCpu {
  return { cpuModel: ['x86-64-v2-AES', 'x86-64-v2'].find((it) => allHave(hosts, it)) ?? 'qemu64' };
}

function newestNamedModel(hosts: Hosts, vendor: Vendor): string | undefined {
  const common = (hosts[0]?.cpu?.models ?? []).filter((model) => allHave(hosts, model));
  const names = [...vendor.models, ...(allHave(hosts, 'x86-64-v3') ? [] : vendor.olderModels)];
  for (const name of names) {
    const versions = common.flatMap((it) => new RegExp(`^${name}-v(\\d+)$`).exec(it)?.[1] ?? []);
    if (versions.length > 0) return `${name}-v${Math.max(...versions.map(Number))}`;
  }
  return undefined;
}

export function baselineCpu(hosts: Hosts): GuestCpu {
  if (hosts.length === 0 || hosts.some(({ cpu }) => cpu === undefined)) return portableCpu(hosts);
  const level =
    ['x86-64-v4', 'x86-64-v3'].find((it) => allHave(hosts, it)) ?? portableCpu(hosts).cpuModel;
  // An emulator does not speculate.
  if (hosts.every(({ accelerator }) => accelerator !== 'kvm')) return { cpuModel: level };
  const [name = '', ...others] = new Set(
    hosts.map(({ accelerator, cpu }) => (accelerator === 'kvm' ? cpu?.vendor : accelerator)),
  );
  const vendor = others.length === 0 ? vendors[name] : undefined;
  const named = vendor && newestNamedModel(hosts, vendor);
  const wanted = [...commonFlags, ...(vendor?.flags ?? amdFlags), ...(named ? [] : levelFlags)];
  if (named === 'Icelake-Server-v2') wanted.push(...afterIcelakeFlags);
  const flags = wanted.filter(
    (flag) => isCommon(hosts, flag) && isCommon(hosts, lostImmunities[flag] ?? flag),
  );
  return cpuChoiceOf({ cpuModel: named ?? level, baseCpuFlags: flags.map((it) => `+${it}`) });
}

/** Each vendor has a flag against Speculative Store Bypass, which stands for all mitigations here. */
function namesMitigations({ baseCpuFlags = [], cpuFlags = [] }: GuestCpu): boolean {
  return [...baseCpuFlags, ...cpuFlags].some((flag) => flag.endsWith('ssbd'));
}

/** The baseline, if it has mitigations and the guest has an x86-64 level without them; else null. */
export function betterCpu(guest: GuestCpu, hosts: Hosts): GuestCpu | null {
  const isLevel = /^(qemu64|kvm64|x86-64-v)/.test(guest.cpuModel);
  if (!isLevel || namesMitigations(guest)) return null;
  const best = baselineCpu(hosts);
  return namesMitigations(best) ? best : null;
}

/** On AMD, a guest sees the threads of a core only with the flag `topoext`. */
export function threadsNeedTopoext(hosts: Hosts): boolean {
  return (
    hosts.some(({ cpu }) => cpu?.vendor !== intel) &&
    hosts.every(({ cpu }) => cpu?.flags.includes('topoext'))
  );
}
