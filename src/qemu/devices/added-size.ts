// The vCPUs and DIMMs that a guest gets after its start, for hot-plug and for the command line of a migration's target.

import type { AddedDevices, MachineLaunch } from '../machine-launch.ts';
import { possibleTopology } from './machine-settings.ts';
import { device, optionValue } from './options.ts';

export const nothingAdded: AddedDevices = { cpus: [], dimms: [] };

/** `index` counts the added vCPUs. */
export function cpuProperties(machine: Pick<MachineLaunch, 'cpus' | 'settings'>, index: number) {
  const { cores, threads } = possibleTopology(machine);
  const cpu = machine.cpus + index;
  return {
    id: `vcpu${cpu}`,
    'socket-id': Math.floor(cpu / (cores * threads)),
    'core-id': Math.floor(cpu / threads) % cores,
    'thread-id': cpu % threads,
  };
}

/** QEMU puts a DIMM at the first free address, so the same order gives the same addresses. */
export function dimmProperties(slot: number) {
  return { id: `dimm${slot}`, memdev: `dimm${slot}-ram`, slot };
}

/** For a guest that arrives with devices that were added to it. */
export function addedArguments(launch: MachineLaunch): string[] {
  const { cpus, dimms } = launch.added ?? nothingAdded;
  return [
    ...cpus.flatMap((driver, index) => device(driver, cpuProperties(launch, index))),
    ...dimms.flatMap((size, slot) => {
      const dimm = dimmProperties(slot);
      const backend = optionValue('memory-backend-ram', { id: dimm.memdev, size });
      return ['-object', backend, ...device('pc-dimm', dimm)];
    }),
  ];
}
