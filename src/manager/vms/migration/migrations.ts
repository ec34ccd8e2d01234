// `vm migrate` on the host that the user has asked: resolves the VM's name, and passes the request to HA's master.

import { vmSubject } from '../../../model/facts/subject.ts';
import {
  defaultMaxDowntimeMs,
  type Migration,
  type MigrationRequest,
} from '../../../model/ha/migration.ts';
import type { Precondition } from '../../../model/settings/editor.ts';
import type { MigrationDefaults, MigrationDefaultsChange } from '../../../schema/vm/migration.ts';
import { faultyTargetText } from '../../cluster/power/faulty-target.ts';
import type { ManagerContext } from '../../shared-context.ts';

export function createMigrations(context: ManagerContext) {
  const { views, forwarding, settings } = context;
  const { migrations } = context.ha;
  /** The limits of migrations that have none of their own. */
  const defaults = (): MigrationDefaults => ({
    maxDowntimeMs: defaultMaxDowntimeMs,
    bandwidthBytesPerSecond: null,
    ...settings.get('migrationLimits'),
  });
  return {
    defaults,
    async setDefaults(change: MigrationDefaultsChange, condition?: Precondition) {
      const changed = (before: MigrationDefaultsChange | null) => {
        const { bandwidthBytesPerSecond, ...others } = { ...before, ...change };
        return bandwidthBytesPerSecond ? { ...others, bandwidthBytesPerSecond } : others;
      };
      await settings.change('migrationLimits', changed, '', condition);
      return defaults();
    },
    /** Resolves when the migration is queued, with those of the VM's `together` group after it. */
    start: forwarding.routed('startMigration', async (nameOrId, request: MigrationRequest) => {
      const queued = await migrations.request(views.find(nameOrId).vm, 'user', request);
      return queued.map((one): Migration & { readonly warning?: string } => {
        const spec = context.storage.vm(one.vm)?.activeSpec;
        const warning = spec && faultyTargetText(context.ha, spec, one.to);
        return warning ? { ...one, warning, subjects: [vmSubject(one)] } : one;
      });
    }),
    /** Cancels the migrations of the VM and its group. */
    cancel: forwarding.routed('cancelMigration', async (nameOrId) => {
      await migrations.cancel(views.find(nameOrId).vm);
    }),
    list: () => migrations.list(),
    get: (id: string) => migrations.get(id),
    wait: (id: string) => migrations.wait(id),
  };
}
