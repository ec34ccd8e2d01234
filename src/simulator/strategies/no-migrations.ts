// Live migrations need a master. A strategy without one refuses them.

import type { HaMigrations } from '../../ha/migration-api.ts';
import { HoldfastError } from '../../model/errors.ts';

const text = 'This HA strategy has no master, and does not migrate VMs';

function refuse(): Promise<never> {
  return Promise.reject(new HoldfastError('no-master', text));
}

export const noMigrations: HaMigrations = {
  request: refuse,
  stuck: async () => [],
  networkStay: () => null,
  refusal: () => text,
  cancel: refuse,
  list: async () => [],
  active: () => [],
  awaitsVoters: () => false,
  get: refuse,
  wait: refuse,
  violations: () => [],
};
