// The settings that say how much of its host's processors a guest gets. See docs/internals/protocols/cgroups.md.

import { limits } from '../../limits.ts';
import type { SettingTable, VmShape } from './setting.ts';

/** With less, a vCPU may wait so long for its turn that the guest's kernel reports a lockup. */
const maxVcpusPerCore = 20;

export const leastCpuLimit = (cpus: number): number => Math.max(0.1, cpus / maxVcpusPerCore);

const share = { applies: 'now', copy: 'kept' } as const;

export const cpuShareSettings = {
  cpuWeight: {
    // A wider range would let busy guests keep another's QEMU from answering.
    type: { kind: 'count', min: 10, max: 1000, mark: 'cpuShare' },
    default: 100,
    ...share,
    meaning:
      "Weight of each vCPU. When a host's processors are busy, its guests share them in proportion to their weights times their vCPUs.",
    defaultText: '`100`',
    option: '--cpu-weight <number>',
    help: "weight of each vCPU when the host's processors are busy, from 10 to 1000 (default: 100)",
    changeHelp: "weight of each vCPU when the host's processors are busy, from 10 to 1000",
    shownAs: 'CPU weight',
    form: {
      part: 'devices',
      label: 'CPU weight',
      hint: 'On a busy host, a vCPU with 200 gets twice the time of one with 100.',
    },
  },
  cpuLimit: {
    type: { kind: 'decimal', min: leastCpuLimit(1), max: limits.maxCpus, mark: 'cpuShare' },
    problem(cores: number, { cpus }: VmShape): string | null {
      const least = leastCpuLimit(cpus);
      return cores >= least ? null : `expected at least ${least} for ${cpus} vCPUs, found ${cores}`;
    },
    ...share,
    meaning:
      "The most that the guest may use of its host's processors, in cores, such as 0.5. At least 0.05 for each vCPU.",
    defaultText: 'no limit',
    option: '--cpu-limit <cores>',
    help: "the most that it may use of its host's processors, in cores, such as 0.5",
    shownAs: 'CPU limit',
    form: {
      part: 'devices',
      label: 'CPU limit in cores',
      placeholder: 'No limit',
      hint: 'Such as 0.5 for half a core. It also holds on an idle host.',
    },
  },
} as const satisfies SettingTable;
