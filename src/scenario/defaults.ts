// The defaults of a scenario file. The reader fills them in and the writer leaves them out, so both take them from
// here.

import { defaultPolicy } from '../model/policy.ts';
import type { ScenarioCluster, ScenarioHost, ScenarioVm, ScenarioWorkload } from './cluster.ts';

export const mebibyte = 2 ** 20;
export const gibibyte = 2 ** 30;

export const defaultSeed = 1;

export const defaultHost: Omit<ScenarioHost, 'name'> = {
  kind: 'full',
  cpus: 16,
  memoryBytes: 65536 * mebibyte,
  diskBytes: 2000 * gibibyte,
  site: null,
};

/** The hosts that `hosts: 3` stands for. */
export function numberedHosts(count: number): ScenarioHost[] {
  return Array.from({ length: count }, (_, index) => ({ name: `h${index + 1}`, ...defaultHost }));
}

export const defaultCluster: Omit<ScenarioCluster, 'hosts'> = {
  networks: 'separate',
  options: {},
  drift: {},
  loss: { storage: 0, ha: 0 },
  backend: 'builtin',
  guest: 'qemu',
};

/** Like the guest of the demo: one write a second, to a few blocks. */
export const defaultWorkload: ScenarioWorkload = { intervalMs: 1000, blocks: 8 };

export const defaultVm: Omit<ScenarioVm, 'name'> = {
  on: null,
  cpus: 1,
  memoryBytes: 1024 * mebibyte,
  disksBytes: [gibibyte],
  policy: defaultPolicy,
  components: null,
  objects: {},
  required: null,
  storage: 'object',
  protected: true,
  priority: 'medium',
  after: [],
  separate: null,
  readyWhen: null,
  affinity: null,
  isolationResponse: null,
  whenHung: null,
  powered: true,
};
