// Applies steps to the simulated world. Each step of a scenario, and each fault of a plan, is one call of `apply`.

import type { Manager } from '../../manager/api.ts';
import type { ScenarioVm, StepKind } from '../../scenario/scenario.ts';
import { definitionOf, senderOf, stepText } from '../../scenario/steps/steps.ts';
import { type Reply, replyTo } from '../../scenario/verdicts.ts';
import type { World } from '../world/world.ts';
import { simulatedStage } from './stage.ts';

/** Never rejects, and stays pending if the host dies first. Null: the step is no request, or no host responds. */
export type Request = Promise<Reply> | null;

/** Applies the step and writes it to the trace, with any error that its user gets. `vms`: the VMs of the scenario. */
export function apply(world: World, step: StepKind, vms: readonly ScenarioVm[]): Request {
  world.tell(stepText(step));
  world.notify('stepApplied', step);
  return applyUnannounced(world, step, vms);
}

/** For the ending of a run: neither the trace nor the observers learn of the step. */
export function applyUnannounced(
  world: World,
  step: StepKind,
  vms: readonly ScenarioVm[] = [],
): Request {
  const { apply, request } = definitionOf(step.kind);
  const stage = simulatedStage(world, vms);
  void apply?.(step, stage);
  if (request === undefined) return null;
  const { who, via } = senderOf(step);
  return ask(world, who, via, (manager) => request(step, manager, stage));
}

/** `via`: the host that is asked; null: the first that responds. `call` resolves with what `who` sees. */
export function ask(
  world: World,
  who: string,
  via: string | null,
  call: (manager: Manager) => Promise<string>,
): Request {
  const manager = world.manager(via);
  const trace = (text: string): void => world.tell(text);
  if (manager !== null) return replyTo(who, () => call(manager), trace);
  trace(`no host responds to ${who}`);
  return null;
}
