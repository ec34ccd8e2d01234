// `snapshot list`, and the tasks of `snapshot create|revert|remove`.

import { HoldfastError } from '../../model/errors.ts';
import { vmNameRule } from '../../model/names.ts';
import type { Task } from '../../model/operations/task.ts';
import { snapshotNamed } from '../../model/snapshots/chain.ts';
import {
  assertMayRevert,
  assertMaySnapshot,
  type SnapshotRequest,
} from '../../model/snapshots/edits.ts';
import { maxDescriptionLength } from '../../model/snapshots/snapshot.ts';
import type { VmSnapshot } from '../../model/vm/vm.ts';
import type { Runner } from '../../runner/api.ts';
import type { StorageCatalog } from '../../storage/api/storage.ts';
import type { IdentityClaims } from '../identity/claims.ts';
import { IdentityInUse, identityOf } from '../identity/identity.ts';
import type { TaskDefinition } from '../tasks/definition.ts';
import type { TaskDispatcher } from '../tasks/dispatcher.ts';
import { refused } from '../vm/refused.ts';
import type { VmViews } from '../vm/views.ts';

export interface VmSnapshots {
  /** The oldest first. */
  list(vm: string): Promise<readonly VmSnapshot[]>;
  create(vm: string, request: SnapshotRequest, user: string | null): Promise<Task>;
  revert(vm: string, name: string, removeLater: boolean, user: string | null): Promise<Task>;
  /** The task ends when the snapshot is gone. Cancelling it stops the removal, and another call resumes that. */
  remove(vm: string, name: string, user: string | null): Promise<Task>;
}

interface Options {
  readonly dispatcher: TaskDispatcher;
  readonly storage: StorageCatalog;
  readonly runner: Pick<Runner, 'snapshots'>;
  readonly identities: IdentityClaims;
  readonly views: VmViews;
}

type SnapshotTask<Change> = TaskDefinition<{ readonly change: Change }, { snapshot: string }>;

const common = {
  level: 2,
  feature: 'A snapshot',
  message: 'manager.snapshot',
  whileOff: 'lockHolder',
} as const;

export function createSnapshots(options: Options): VmSnapshots {
  const { dispatcher, storage, views } = options;
  const create = dispatcher.define(createTask(options));
  const revert = dispatcher.define(revertTask(options));
  const remove = dispatcher.define(removeTask(options));
  return {
    async list(nameOrId) {
      await storage.caughtUp();
      return views.find(nameOrId).spec.snapshots ?? [];
    },
    create: (vm, request, user) =>
      create.request(vm, user, () => ({ change: { create: request } })),
    revert: (vm, name, removeLater, user) =>
      revert.request(vm, user, () => ({ change: { revert: name, removeLater } })),
    remove: (vm, name, user) => remove.request(vm, user, () => ({ change: { remove: name } })),
  };
}

function createTask({ runner }: Options): SnapshotTask<{ create: SnapshotRequest }> {
  return {
    ...common,
    kind: 'snapshot.create',
    addsObjectsTo: ({ vm }) => vm,
    variant: 'create',
    describe: ({ name }) => ({ title: `Snapshot VM ${name}`, bytesVerb: 'saved' }),
    check(view, { change }, isRunning) {
      const { name, description = '', memory } = change.create;
      if (name !== undefined && !vmNameRule.allows(name)) {
        throw refused('name', `expected ${vmNameRule.syntax}`);
      }
      if (description.length > maxDescriptionLength) {
        throw refused('description', `it has more than ${maxDescriptionLength} characters`);
      }
      assertMaySnapshot(view.spec, name);
      if (memory === true && !isRunning) {
        const text = `VM ${view.name} is not running, so it has no memory to save`;
        throw new HoldfastError('not-running', text, { todo: 'Leave out `--memory`.' });
      }
    },
    async work({ vm }, { change }, { control }) {
      const { name } = await runner.snapshots.create(vm, change.create, control);
      return { snapshot: name };
    },
  };
}

function revertTask({
  runner,
  identities,
}: Options): SnapshotTask<{ revert: string; removeLater: boolean }> {
  return {
    ...common,
    kind: 'snapshot.revert',
    variant: 'revert',
    toleratesLostDisks: true,
    describe: ({ name }, { change }) => ({
      title: `Revert VM ${name} to ${change.revert}`,
      bytesVerb: 'restored',
    }),
    check({ spec }, { change }) {
      assertMayRevert(spec, change.revert, change.removeLater);
    },
    async work({ vm, name, spec }, { change }, { control }) {
      const values = identityOf(snapshotNamed(spec, change.revert).settings, vm);
      const revert = () => runner.snapshots.revert(vm, change.revert, change.removeLater, control);
      await identities.holding({ vm, name, values }, revert).catch((cause: unknown) => {
        if (!(cause instanceof IdentityInUse)) throw cause;
        const text = `${cause.message}, and snapshot ${change.revert} would give it to ${name} too`;
        const todo = `Change that VM with \`holdfast vm set\`, or copy the snapshot: \`holdfast vm clone ${name} NEW --snapshot ${change.revert}\`.`;
        throw new HoldfastError(cause.code, text, { todo });
      });
      return { snapshot: change.revert };
    },
  };
}

function removeTask({ runner }: Options): SnapshotTask<{ remove: string }> {
  return {
    ...common,
    kind: 'snapshot.remove',
    variant: 'remove',
    toleratesLostDisks: true,
    describe: ({ name }, { change }) => ({
      title: `Remove snapshot ${change.remove} of VM ${name}`,
      bytesVerb: 'merged',
    }),
    check({ spec }, { change }) {
      snapshotNamed(spec, change.remove);
    },
    isBegun: ({ spec }, { change }) => snapshotNamed(spec, change.remove).state !== 'ready',
    async work({ vm }, { change }, { control }) {
      await runner.snapshots.remove(vm, change.remove, control);
      return { snapshot: change.remove };
    },
  };
}
