// Gives a VM that is starting new, empty scratch disks on this host. The former ones become garbage.

import { asHoldfastError, isError } from '../../model/errors.ts';
import { isScratch } from '../../model/vm/vm.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskSets, HeldVm } from './disk-set.ts';

/** A scratch disk never keeps a VM from starting: one that cannot be renewed is an optional disk like any other. */
export async function renewScratchDisks(
  { self, storage, log }: RunnerContext,
  diskSets: DiskSets,
  held: HeldVm,
): Promise<void> {
  const { vm, name } = held;
  for (const disk of storage.vm(vm)?.spec.disks.filter(isScratch) ?? []) {
    const placement = { preferred: [self], mayOvercommit: true };
    try {
      await diskSets.change(held, { create: disk, placement, edit: (spec) => spec });
    } catch (error) {
      if (isError(error, 'fenced') || isError(error, 'outcome-unknown')) throw error;
      const { message } = asHoldfastError(error);
      log.warn(`${name}: its scratch disk ${disk.name} cannot be recreated: ${message}`, { vm });
    }
  }
}
