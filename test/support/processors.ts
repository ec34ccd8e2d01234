// Generations of server processors, and what a host with each of them offers on Debian 12 and 13.
//
// The flags are those that KVM reports with the default kernel command line, so TSX is off wherever Linux can turn it off.
// They follow the fingerprints of Firecracker's tests (Skylake to Granite Rapids, Milan and Genoa) and the CPUID data of
// libvirt's (Rome, and a Zen 5 desktop processor for Turin), less what Debian's Linux and QEMU do not know. The models follow
// QEMU's target/i386/cpu.c. Both keep only the flags that tell them apart, or that Holdfast asks for.

import { words } from '../../src/model/cpu/flags.ts';
import { cpuOffer } from '../../src/qemu/devices/cpu.ts';

/** Each row changes the flags of the row before it: `name` adds one, and `-name` removes one. */
function accumulated(rows: Record<string, string>): Record<string, string[]> {
  let flags: string[] = [];
  const entries = Object.entries(rows).map(([name, text]) => {
    const changes = words(text);
    flags = [...flags, ...changes].filter((it) => /^\w/.test(it) && !changes.includes(`-${it}`));
    return [name, flags];
  });
  return Object.fromEntries(entries);
}

const common = `pni ssse3 sse4.1 sse4.2 popcnt cx16 lahf-lm aes avx avx2 bmi1 bmi2 f16c fma abm movbe xsave xsaves smep smap
  pclmulqdq rdrand rdseed rdtscp fsgsbase adx 3dnowprefetch arat tsc-deadline pdpe1gb umip spec-ctrl stibp ssbd ibpb ibrs
  amd-stibp amd-ssbd kvm-pv-unhalt kvm-pv-tlb-flush kvm-pv-ipi kvm-pv-sched-yield`;
const avx512 = 'avx512f avx512bw avx512cd avx512dq avx512vl';

export const xeons = accumulated({
  Skylake: `${common} ${avx512} erms pcid invpcid hle rtm md-clear flush-l1d arch-capabilities rsba skip-l1dfl-vmentry
    pschange-mc-no gds-no rfds-no`,
  'Cascade Lake':
    '-hle -rtm -rsba avx512vnni rdctl-no ibrs-all mds-no tsx-ctrl sbdr-ssdp-no psdp-no fb-clear',
  'Ice Lake': 'avx512ifma fsrm gfni la57 rdpid sha-ni vaes',
  'Sapphire Rapids': `-fb-clear fbsdp-no amx-tile avx-vnni avx512-bf16 avx512-fp16 serialize tsx-ldtrk fsrs bhi-ctrl ipred-ctrl
    rrsba-ctrl`,
  'Granite Rapids': 'pbrsb-no amx-fp16 avx10',
});

export const epycs = accumulated({
  Rome: `${common} sha-ni rdpid sse4a clzero virt-ssbd ibpb-brtype lfence-always-serializing null-sel-clr-base`,
  Milan: 'erms fsrm pcid invpcid vaes amd-psfd stibp-always-on sbpb',
  Genoa: `${avx512} avx512vnni avx512ifma avx512-bf16 gfni la57 auto-ibrs flush-l1d`,
  Turin: 'avx-vnni srso-user-kernel-no',
});

const models = {
  ...accumulated({
    'Broadwell-v4': 'avx2 erms pcid invpcid rdseed spec-ctrl',
    'Skylake-Server-v2': `${avx512} hle rtm`,
    'Skylake-Server-v5': '-hle -rtm xsaves',
    'Cascadelake-Server-v5': 'avx512vnni arch-capabilities rdctl-no ibrs-all mds-no',
    'Cooperlake-v2': 'avx512-bf16 hle rtm taa-no',
    'Icelake-Server-v2': '-avx512-bf16 -hle -rtm -taa-no -xsaves gfni la57 vaes',
    'Icelake-Server-v6': 'taa-no avx512ifma fsrm rdpid sha-ni xsaves',
    'Icelake-Server-v7': 'hle rtm',
    'SapphireRapids-v3':
      'amx-tile avx-vnni avx512-bf16 avx512-fp16 serialize tsx-ldtrk fsrs sbdr-ssdp-no fbsdp-no psdp-no',
    'GraniteRapids-v2': 'amx-fp16 pbrsb-no avx10',
  }),
  ...accumulated({
    'EPYC-v2': 'avx2 rdseed sha-ni sse4a ibpb',
    'EPYC-Rome-v2': 'clzero rdpid amd-stibp ibrs amd-ssbd xsaves',
    'EPYC-Rome-v4': '-xsaves',
    'EPYC-Milan-v1': 'xsaves erms fsrm pcid invpcid',
    'EPYC-Milan-v2': 'vaes amd-psfd stibp-always-on lfence-always-serializing null-sel-clr-base',
    'EPYC-Genoa-v1': `${avx512} avx512vnni avx512ifma avx512-bf16 gfni la57 auto-ibrs`,
  }),
};

/** The models and flags of Debian 13's QEMU 10.0 that Debian 12's QEMU 7.2 does not know. */
const sinceDebian13 = words(`
  Icelake-Server-v7 SapphireRapids-v3 GraniteRapids-v2 EPYC-Rome-v4 EPYC-Milan-v2 EPYC-Genoa-v1
  flush-l1d gds-no rfds-no rfds-clear sbdr-ssdp-no fbsdp-no psdp-no fb-clear pbrsb-no bhi-ctrl ipred-ctrl rrsba-ctrl fsrs amx-fp16
  avx10 ibpb-brtype sbpb srso-no srso-user-kernel-no lfence-always-serializing null-sel-clr-base amd-psfd stibp-always-on
  auto-ibrs`);

const generations = { ...xeons, ...epycs };
const allFlags = [
  ...Object.values(generations).flat(),
  'taa-no',
  'rfds-clear',
  ...words('srso-no its-no tsa-sq-no tsa-l1-no'),
];

/** `changes` adds and removes flags, as another microcode or kernel command line would. */
export function serverOffer(generation: string, debian: number, changes = '') {
  // Debian 12's Linux hides XSAVES on Rome because of an erratum, whatever the microcode.
  const erratum = generation === 'Rome' && debian === 12 ? '-xsaves' : '';
  const rows = { base: generations[generation].join(' '), own: `${erratum} ${changes}` };
  const flags = accumulated(rows)['own'];
  const isKnown = (name: string) => debian > 12 || !sinceDebian13.includes(name);
  const max = Object.fromEntries(allFlags.filter(isKnown).map((it) => [it, flags.includes(it)]));
  const definitions = Object.keys(models)
    .filter(isKnown)
    .map((name) => ({ name, 'unavailable-features': models[name].filter((it) => !max[it]) }));
  const vendor = generation in xeons ? 'GenuineIntel' : 'AuthenticAMD';
  const host = { accelerator: 'kvm', addressBits: 46 } as const;
  return { accelerator: 'kvm', ...cpuOffer({ ...max, vendor }, definitions, host) };
}

/** A host of release 0.7.0 synthesizes no flags. */
export function asOfRelease07(offer: ReturnType<typeof serverOffer>) {
  const { syntheticFlags = [], modelGaps: _, ...cpu } = offer.cpu;
  const flags = cpu.flags.filter((it) => !syntheticFlags.includes(it));
  return {
    ...offer,
    cpu: { ...cpu, flags, missingFlags: [...cpu.missingFlags, ...syntheticFlags] },
  };
}
