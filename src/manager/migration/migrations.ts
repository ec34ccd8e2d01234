// `vm migrate` on the host that the user has asked: resolves the VM's name, and passes the request to HA's master.

import type { HaMigrations } from '../../ha/migration/api.ts';
import {
  defaultMaxDowntimeMs,
  type Migration,
  type MigrationRequest,
} from '../../model/ha/migration.ts';
import type { MigrationDefaults, MigrationDefaultsChange } from '../../schema/vm/migration.ts';
import type { ManagerContext } from '../context/manager.ts';

export interface Migrations extends Pick<HaMigrations, 'list' | 'get' | 'wait'> {
  /** Resolves when the migration is queued, with those of the VM's `together` group after it. */
  start(nameOrId: string, request: MigrationRequest): Promise<Migration[]>;
  /** Cancels the migrations of the VM and its group. */
  cancel(nameOrId: string): Promise<void>;
  /** The limits of migrations that have none of their own. */
  defaults(): MigrationDefaults;
  setDefaults(change: MigrationDefaultsChange): Promise<MigrationDefaults>;
}

export function createMigrations(context: ManagerContext): Migrations {
  const { views, upgrade, forwarding, settings } = context;
  const { migrations } = context.ha;
  const defaults = (): MigrationDefaults => ({
    maxDowntimeMs: defaultMaxDowntimeMs,
    bandwidthBytesPerSecond: null,
    ...settings.get('migrationLimits'),
  });
  return {
    defaults,
    async setDefaults(change) {
      upgrade.require('defaultMigrationLimit');
      const { bandwidthBytesPerSecond, ...others } = {
        ...settings.get('migrationLimits'),
        ...change,
      };
      await settings.set(
        'migrationLimits',
        bandwidthBytesPerSecond ? { ...others, bandwidthBytesPerSecond } : others,
      );
      return defaults();
    },
    start: forwarding.routed('startMigration', async (nameOrId, request) => {
      upgrade.require('migration');
      if (request.maxDowntimeMs !== undefined) upgrade.require('downtimeLimit');
      return migrations.request(views.find(nameOrId).vm, 'user', request);
    }),
    cancel: forwarding.routed('cancelMigration', async (nameOrId) => {
      upgrade.require('migration');
      await migrations.cancel(views.find(nameOrId).vm);
    }),
    list: () => migrations.list(),
    get: (id) => migrations.get(id),
    wait: (id) => migrations.wait(id),
  };
}
