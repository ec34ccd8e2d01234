// The fake manager's host has no backup repository.

import type { Manager } from '../../../src/manager/api.ts';
import { HoldfastError } from '../../../src/model/errors.ts';

async function refuse(): Promise<never> {
  throw new HoldfastError('repository-unusable', 'There is no backup repository');
}

export const fakeRepository: Manager['repository'] = {
  list: refuse,
  verify: refuse,
  prune: refuse,
  restore: refuse,
};
