// The disks' part of `holdfast cluster balance`. The store plans and moves.

import { balancesDisks } from '../../../model/settings/settings.ts';
import type { DiskBalance } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';

export type DiskBalanceStatus = DiskBalance & { readonly isAutomatic: boolean };

export function createDiskBalancing(context: HostContext) {
  const { storage, settings } = context;

  async function balance(apply: boolean): Promise<DiskBalanceStatus> {
    const state = await storage.balanceDisks({ apply });
    return { ...state, isAutomatic: balancesDisks(settings) };
  }

  return {
    moves: () => storage.replicaMoves(),
    status: () => balance(false),
    /** Resolves when the moves have begun. */
    apply: () => balance(true),
    /** The moves that are under way are the last. */
    async cancel() {
      await storage.balanceDisks({ apply: false, cancel: true });
    },
    async setAutomatic(isOn: boolean) {
      await settings.change('balancing', (before) => ({ vms: false, ...before, disks: isOn }));
    },
  };
}
