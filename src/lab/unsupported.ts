// Lists what a scenario asks for that the lab does not support, one sentence per key. Running it without those parts
// would make it pass falsely.

import type { Scenario, ScenarioVm, Step } from '../scenario/scenario.ts';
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
  for (const vm of vms) problems.push(...ofVm(vm, cluster.guest));
  for (const step of steps) {
    const why = ofStep(step, cluster.guest);
    if (why !== null) problems.push(`steps: ${step.kind}: ${why}`);
  }
  return [...new Set(problems)];
}

function ofVm(vm: ScenarioVm, guest: Scenario['cluster']['guest']): string[] {
  const problems: string[] = [];
  if (guest === 'qemu' && vm.memoryBytes < leastQemuMiB * 2 ** 20) {
    problems.push(
      `memory: a QEMU guest needs at least ${leastQemuMiB}MiB; use more, or guest: process`,
    );
  }
  return problems.map((problem) => `vms: ${vm.name}: ${problem}`);
}

const onlyWhole = 'lab devices fail only as a whole; use failDisk or pullDisk';

/** Why the step cannot be done; null if it can. */
function ofStep(step: Step, guest: Scenario['cluster']['guest']): string | null {
  switch (step.kind) {
    case 'flakyDisk':
    case 'corruptDisk':
      return onlyWhole;
    case 'removeVm':
    case 'createVm':
    case 'serveDisk':
    case 'removeHost':
    case 'dropLargeFrames':
    case 'freezeHost':
    case 'imageDisk':
    case 'restoreDisk':
    case 'backup':
    case 'clone':
    case 'suspend':
    case 'moveDisk':
    case 'setVm':
      return 'only the simulator supports this step';
    case 'revertSnapshot':
      return 'only the simulator can tell a revert from lost writes';
    case 'freeze':
      return step.thread === undefined ? null : 'only the simulator can stall one thread';
    case 'hangGuest':
    case 'setLoad':
    case 'failStart':
      return guest === 'qemu' ? 'needs guest: process' : null;
    default:
      return null;
  }
}
