// A lab's shared storage: a folder that all hosts see. As in the simulator, it is on none of the lab's networks, so an
// isolated host still reaches it. Only stopping a guest keeps its writes away from the next one.

import { closeSync, ftruncateSync, mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import type { ScenarioVm } from '../../scenario/scenario.ts';

/** Makes the VM's disks on the shared storage. */
export function sharedDisks(
  { name, disksBytes, unfenced }: Pick<ScenarioVm, 'name' | 'disksBytes' | 'unfenced'>,
  labFolder: string,
): { path: string; format: 'raw'; unfenced?: true }[] {
  const folder = join(labFolder, '.shared');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  return disksBytes.map((sizeBytes, index) => {
    const path = join(folder, `${name}-disk${index}.img`);
    const file = openSync(path, 'wx', 0o600);
    ftruncateSync(file, sizeBytes);
    closeSync(file);
    return { path, format: 'raw', ...(unfenced && { unfenced }) };
  });
}
