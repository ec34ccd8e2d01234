// Which VMs their users want to run. That follows from the requests, not from the answers, so it is the same in two runs of one
// plan, even if a request is refused in only one of them.

import type { Scenario, Step, StepKind } from '../../../scenario/scenario.ts';

const wishes: Partial<Record<StepKind['kind'], boolean>> = {
  powerOn: true,
  restoreLive: true,
  replaceLive: true,
  powerOff: false,
};

export function isWanted({ steps }: Pick<Scenario, 'steps'>, vm: string, atMs: number): boolean {
  const last = steps.findLast(
    (step) => step.atMs <= atMs && step.kind in wishes && 'vm' in step && step.vm === vm,
  );
  return last === undefined || wishes[last.kind] === true;
}

/** Requests to start the wanted VMs that an operation may have left off. With `alsoStopped`, all VMs are wanted from now on. */
export function startsOf(
  scenario: Pick<Scenario, 'steps' | 'vms'>,
  atMs: number,
  via: string,
  alsoStopped = false,
): Step[] {
  const mayBeOff = (vm: string): boolean =>
    scenario.steps.some(
      (step) => (step.kind === 'powerOff' || step.kind === 'revertSnapshot') && step.vm === vm,
    );
  return scenario.vms
    .filter(({ name }) => mayBeOff(name) && (alsoStopped || isWanted(scenario, name, atMs)))
    .map(({ name: vm }) => ({ atMs, kind: 'powerOn', vm, via }));
}
