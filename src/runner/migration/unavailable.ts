// The migrations of a runner that cannot migrate guests.

import { HoldfastError } from '../../model/errors.ts';
import type { Migrations } from '../api.ts';

const refuse = () => Promise.reject(new HoldfastError('conflict', 'This host cannot migrate VMs'));

export const noMigrations: Migrations = {
  start: refuse,
  cancel: refuse,
  list: () => [],
  onChange() {},
};
