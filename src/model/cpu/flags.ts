// CPU flags, by QEMU's names: `+name` adds a feature to a model, and `-name` removes one.

export const cpuFlagPattern = '^[+-][a-z0-9][a-z0-9._-]{0,39}$';
export const maxCpuFlags = 128;

/** The bits of IA32_ARCH_CAPABILITIES, which tell a guest which mitigations it has or does not need. */
export const archCapabilities: readonly string[] = words(`
  rdctl-no ibrs-all rsba skip-l1dfl-vmentry ssb-no mds-no pschange-mc-no taa-no sbdr-ssdp-no fbsdp-no psdp-no
  fb-clear bhi-no pbrsb-no gds-no rfds-no rfds-clear its-no`);

/** QEMU refuses these flags without the one that they depend on. */
const dependents: Readonly<Record<string, readonly string[]>> = {
  'arch-capabilities': [...archCapabilities, 'tsx-ctrl'],
  'core-capability': ['split-lock-detect'],
  pdcm: ['full-width-write'],
  svm: words(`
    npt lbrv svm-lock nrip-save tsc-scale vmcb-clean flushbyasid decodeassists pause-filter pfthreshold avic
    v-vmsave-vmload vgif vnmi svme-addr-chk`),
};

const prerequisites = new Map(
  Object.entries(dependents).flatMap(([needed, flags]) => flags.map((it) => [it, needed] as const)),
);

/** The names in /proc/cpuinfo and libvirt that differ by more than an underscore. */
const aliases = new Map([
  ['sse3', 'pni'],
  ['sse4-1', 'sse4.1'],
  ['sse4-2', 'sse4.2'],
  ['pclmuldq', 'pclmulqdq'],
  ['tsc-deadline-timer', 'tsc-deadline'],
  ['avx512-vnni', 'avx512vnni'],
]);

export function words(text: string): string[] {
  return text.trim().split(/\s+/);
}

/** The stored form: QEMU's spelling, sorted, and without repetitions. */
export function canonicalFlags(flags: readonly string[]): string[] {
  const spelled = flags.map((flag) => {
    const name = flag.slice(1).replaceAll('_', '-');
    return flag.charAt(0) + (aliases.get(name) ?? name);
  });
  return [...new Set(spelled)].sort();
}

/** Says which two of these canonical flags exclude each other; null if none do. */
export function flagConflict(flags: readonly string[]): string | null {
  for (const flag of flags.filter((it) => it.startsWith('+'))) {
    const name = flag.slice(1);
    const removed = [name, prerequisites.get(name)].find((it) => it && flags.includes(`-${it}`));
    if (removed !== undefined) return `${flag} and -${removed} exclude each other`;
  }
  return null;
}

/** Whether each flag is on. An added flag brings its prerequisite, and a removed one takes its dependents along. */
export function effectiveFlags(cpu: {
  readonly baseCpuFlags?: readonly string[];
  readonly cpuFlags?: readonly string[];
}): Map<string, boolean> {
  const all = [...(cpu.baseCpuFlags ?? []), ...(cpu.cpuFlags ?? [])];
  const states = new Map(all.map((flag) => [flag.slice(1), flag.startsWith('+')]));
  for (const [flag, isOn] of states) {
    const needed = prerequisites.get(flag);
    if (!isOn || needed === undefined) continue;
    if (states.get(needed) === false) states.delete(flag);
    else states.set(needed, true);
  }
  return states;
}
