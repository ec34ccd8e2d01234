// The management controllers of the simulated machines. A fence agent's address is the name of the machine that it controls,
// which may end in `-bmc`.

import type { FenceAgent } from '../../model/ha/fence-agent.ts';
import { pause } from '../../ports/clock.ts';
import type { FenceDevices } from '../../ports/fence-devices.ts';
import type { Machine, Surroundings } from './machine.ts';
import type { Process } from './process.ts';

const requestMs = 1000;

export function virtualFenceDevices(world: Surroundings, process: Process): FenceDevices {
  async function reach({ address }: FenceAgent): Promise<Machine> {
    await pause(process, requestMs);
    const member = world.members.find(({ name }) => [name, `${name}-bmc`].includes(address));
    const machine = member && world.machine(member.name);
    if (!machine || !machine.isControllerUp) throw new Error(`${address} does not answer`);
    return machine;
  }
  return {
    power: async (agent) => ((await reach(agent)).isPowered ? 'on' : 'off'),
    async switchOff(agent, signal) {
      const machine = await reach(agent);
      if (machine.controllerDelayMs > 0) await pause(process, machine.controllerDelayMs);
      signal?.throwIfAborted();
      if (machine.isControllerReadOnly) throw new Error(`${agent.address} has left the power on`);
      if (machine.isPowered) world.tell(`${machine.name} is switched off by its fence agent`);
      machine.cutPower();
      await pause(process, requestMs);
    },
  };
}
