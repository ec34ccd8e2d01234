// The CPU models. Each is QEMU's `qemu64` plus explicit flags, and is enforced: QEMU refuses to start rather than leave
// out a flag that the host lacks. The levels are those of the x86-64 psABI.

import { type CpuModel, cpuModels } from '../../model/vm/hardware.ts';

export type Accelerator = 'kvm' | 'tcg';

const v2 = ['pni', 'ssse3', 'sse4.1', 'sse4.2', 'popcnt', 'cx16', 'lahf-lm'];
const v3 = ['avx', 'avx2', 'bmi1', 'bmi2', 'f16c', 'fma', 'abm', 'movbe', 'xsave'];

const flagsOf: Readonly<Record<CpuModel, readonly string[]>> = {
  qemu64: [],
  'x86-64-v2': v2,
  'x86-64-v2-AES': [...v2, 'aes'],
  'x86-64-v3': [...v2, 'aes', ...v3],
  host: [],
};

/** The value of `-cpu`. */
export function cpuOption(model: CpuModel, accelerator: Accelerator): string {
  if (model === 'host') return accelerator === 'kvm' ? 'host' : 'max';
  // `qemu64` has SVM under TCG but not under KVM.
  const flags = flagsOf[model].map((flag) => `${flag}=on`);
  return ['qemu64', 'svm=off', ...flags, 'enforce=on'].join(',');
}

/** The models that a host can run. `flags` are the properties of QEMU's model `max` on that host. */
export function runnableCpuModels(flags: Readonly<Record<string, unknown>>): CpuModel[] {
  return cpuModels.filter((model) => flagsOf[model].every((flag) => flags[flag] === true));
}
