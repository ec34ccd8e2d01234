// Applies the steps of planned operations to the simulated world.

import type { OperationStep } from '../../scenario/operations/step-kinds.ts';
import type { World } from '../world/world.ts';
import { ask, type Request } from './requests.ts';

export function applyOperation(world: World, step: OperationStep): Request {
  switch (step.kind) {
    case 'protect':
      return ask(world, `the user of ${step.vm}`, step.via, async (manager) => {
        const { protection } = await manager.changeVm(step.vm, { protected: step.on });
        return protection.status;
      });
    case 'failStart':
      for (const { name, startsFailUntilMs } of world.machines) {
        if (step.on?.includes(name) === false) continue;
        startsFailUntilMs.set(step.vm, world.time.now() + (step.forMs ?? Number.POSITIVE_INFINITY));
      }
      return null;
    default:
      return null;
  }
}
