// The images that the daemon serves to a guest because it was given them below layers. They stay served after the merge, until
// the guest is next started or migrated.

import { HoldfastError } from '../../model/errors.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import type { RunnerContext } from '../context.ts';
import { type LocalVm, type ServedBase } from '../local-vms.ts';
import { ImageBase } from './image-base.ts';

const relayId = (disk: string): string => `base-${disk}`;

export function baseOfGuest({ relays }: LocalVm, disk: string): ServedBase | undefined {
  return relays.get(relayId(disk))?.base;
}

/** From now on the guest's teardown closes it. */
export function giveToGuest(entry: LocalVm, base: ServedBase): void {
  const disk = base.served.name;
  entry.relays.set(relayId(disk), { disk, base, close: () => base.close() });
  base.attach(entry);
}

export async function serveToGuest(
  context: RunnerContext,
  entry: LocalVm,
  disk: RbdDisk,
): Promise<ServedBase> {
  const known = baseOfGuest(entry, disk.name);
  if (known !== undefined) return known;
  const base = await ImageBase.serve(context, entry.vm, disk);
  if (entry.life.is('stopping')) {
    await base.close();
    throw new HoldfastError('not-running', `VM ${entry.name} has stopped`);
  }
  giveToGuest(entry, base);
  base.connect(entry.epoch);
  return base;
}
