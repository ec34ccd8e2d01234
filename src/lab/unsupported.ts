// Lists what a scenario asks for that the lab does not support, one sentence per key. Running it without those parts
// would make it pass falsely.

import type { Scenario } from '../scenario/scenario.ts';
import { definitionOf } from '../scenario/steps/steps.ts';
import { YamlFile } from '../yaml/documents.ts';

/** The built-in guest does not boot with less memory. */
const leastQemuMiB = 96;

/** `text` is the scenario's file, because the parsed scenario does not show whether a key was given. */
export function unsupportedFeatures(text: string, scenario: Scenario): string[] {
  const { cluster, vms, steps } = scenario;
  const problems: string[] = [];
  const root = new YamlFile(text, null).onlyDocument();
  if (root.has('seed')) problems.push('seed: a run on real daemons cannot be seeded');
  if (root.has('strategies'))
    problems.push('strategies: only the simulator has alternative strategies');
  if (root.child('cluster').has('drift')) {
    problems.push('cluster.drift: all lab hosts share one clock');
  }
  if (cluster.workload !== undefined) problems.push('cluster.workload: lab guests have their own');
  if (cluster.master !== undefined) problems.push('cluster.master: lab hosts elect their own');
  if (cluster.hosts.some((host) => host.accelerator !== undefined)) {
    problems.push("cluster.hosts: accelerator: all lab hosts have this machine's");
  }
  if (vms.some((vm) => vm.networks !== undefined)) {
    problems.push('vms: networks: only the simulator has these cards');
  }
  if (cluster.pools !== undefined) {
    problems.push('cluster.pools: lab hosts have no PCI or USB devices of their own');
  }
  if (vms.some((vm) => vm.suitableHosts !== undefined)) {
    problems.push('vms: suitableHosts: all lab hosts are equipped alike');
  }
  for (const { name, memoryBytes } of vms) {
    if (cluster.guest !== 'qemu' || memoryBytes >= leastQemuMiB * 2 ** 20) continue;
    problems.push(
      `vms: ${name}: memory: a QEMU guest needs at least ${leastQemuMiB}MiB; use more, or guest: process`,
    );
  }
  for (const step of steps) {
    const why = definitionOf(step.kind).notInLab?.(step, cluster) ?? null;
    if (why !== null) problems.push(`steps: ${step.kind}: ${why}`);
  }
  return [...new Set(problems)];
}
