// The disks' part of `holdfast cluster balance`. The store plans and moves.

import type { ClusterSettings } from '../../model/settings/settings.ts';
import type { DiskBalance, Storage } from '../../storage/api/storage.ts';
import type { Upgrade } from '../settings/upgrade.ts';

export type DiskBalanceStatus = DiskBalance & { readonly isAutomatic: boolean };

export interface DiskBalancing {
  status(): Promise<DiskBalanceStatus>;
  /** Resolves when the moves have begun. */
  apply(): Promise<DiskBalanceStatus>;
  /** The move that is under way is the last. */
  cancel(): Promise<void>;
  setAutomatic(isOn: boolean): Promise<void>;
}

export function createDiskBalancing(options: {
  readonly storage: Pick<Storage, 'balanceDisks'>;
  readonly settings: ClusterSettings;
  readonly upgrade: Pick<Upgrade, 'require'>;
}): DiskBalancing {
  const { storage, settings, upgrade } = options;

  async function balance(apply: boolean): Promise<DiskBalanceStatus> {
    upgrade.require(2, 'Balancing');
    const state = await storage.balanceDisks({ apply });
    return { ...state, isAutomatic: settings.get('balancing')?.disks === true };
  }

  return {
    status: () => balance(false),
    apply: () => balance(true),
    async cancel() {
      upgrade.require(3, 'Cancelling a rebalancing');
      await storage.balanceDisks({ apply: false, cancel: true });
    },
    async setAutomatic(isOn) {
      upgrade.require(2, 'Balancing');
      await settings.set('balancing', { vms: false, ...settings.get('balancing'), disks: isOn });
    },
  };
}
