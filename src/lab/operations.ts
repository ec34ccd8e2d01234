// Applies the steps of planned operations to the lab. Requests run in the background, as they do in the simulator.

import type { OperationStep } from '../scenario/operations/step-kinds.ts';
import type { ScenarioVm, Step } from '../scenario/scenario.ts';
import { follow, type World } from './world.ts';

export function applyOperation(step: Step & OperationStep, world: World): void {
  const { cluster, idOf } = world;
  const via = 'via' in step ? step.via : null;
  const client = via === null ? cluster.client : cluster.host(via).client;
  const ask = (who: string, call: () => Promise<string>) => follow(world, step, who, call());
  switch (step.kind) {
    case 'protect':
      return ask(`the user of ${step.vm}`, async () => {
        const { protection } = await client.changeVm(step.vm, { protected: step.on });
        return protection.status;
      });
    case 'setLoad': {
      const vm = cluster.scenario.vms.find(({ name }) => name === step.vm) as ScenarioVm;
      for (const { control } of cluster.hosts) control.setLoad(idOf(vm.name), vm, step);
      return;
    }
    case 'failStart':
      for (const { name, control } of cluster.hosts) {
        if (step.on?.includes(name) !== false) control.failStarts(idOf(step.vm), step.forMs);
      }
      return;
  }
}
