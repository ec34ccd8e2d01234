// `snapshot create|list|revert|remove`: checks the request, and passes it to the host that runs the VM, where it becomes a
// task. For a VM that is off, this host does it.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import { vmNameRule } from '../../model/names.ts';
import type { Task } from '../../model/operations/task.ts';
import { roundSize } from '../../model/quantities.ts';
import { snapshotNamed } from '../../model/snapshots/chain.ts';
import {
  assertMayRevert,
  assertMaySnapshot,
  type SnapshotRequest,
} from '../../model/snapshots/edits.ts';
import { maxDescriptionLength } from '../../model/snapshots/snapshot.ts';
import type { VmSnapshot } from '../../model/vm/vm.ts';
import type { Peer } from '../../peer/peer.ts';
import { failing } from '../../peer/replies.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { Runner } from '../../runner/api.ts';
import type { StorageCatalog, VmView } from '../../storage/api/storage.ts';
import type { Upgrade } from '../settings/upgrade.ts';
import type { TaskControl } from '../tasks/registry.ts';
import type { Tasks } from '../tasks/tasks.ts';
import { assertAccessible, type InUseChecks } from '../vm/in-use.ts';
import { refused } from '../vm/refused.ts';
import type { VmViews } from '../vm/views.ts';
import type { SnapshotMessages, SnapshotOrder } from './messages.ts';

export interface VmSnapshots {
  /** The oldest first. */
  list(vm: string): Promise<readonly VmSnapshot[]>;
  create(vm: string, request: SnapshotRequest, user: string | null): Promise<Task>;
  revert(vm: string, name: string, removeLater: boolean, user: string | null): Promise<Task>;
  /** The task ends when the snapshot is gone. The removal goes on without it. */
  remove(vm: string, name: string, user: string | null): Promise<Task>;
}

interface Options {
  readonly peer: Peer;
  readonly storage: StorageCatalog;
  readonly runner: Pick<Runner, 'snapshots'>;
  readonly views: VmViews;
  readonly inUse: InUseChecks;
  readonly tasks: Tasks;
  readonly upgrade: Pick<Upgrade, 'require'>;
  readonly timings: Timings;
}

export function createSnapshots(options: Options): VmSnapshots {
  const { storage, views, inUse, upgrade, timings } = options;
  const peer = typedPeer<SnapshotMessages>(options.peer);
  const { self } = options.peer;

  peer.on('manager.snapshot', (_from, order, _payload, reply) => {
    storage.importEntries(order.knowledge);
    begin(options, order).then((task) => reply.ok(task), failing(reply));
  });

  async function find(nameOrId: string): Promise<VmView> {
    await storage.caughtUp(); // a host that has just started may not know that the VM was powered on
    return views.find(nameOrId);
  }

  async function hostFor(view: VmView, { change }: SnapshotOrder): Promise<HostId> {
    const at = views.running(view);
    if (at !== null) return at.host;
    await inUse.assertNotExported(view);
    // A removal that has begun only needs to be followed.
    const isBegun = 'remove' in change && snapshotNamed(view.spec, change.remove).state !== 'ready';
    if (!isBegun) inUse.assertNotProtected(view);
    assertAccessible(view);
    return self;
  }

  async function send(view: VmView, user: string | null, change: SnapshotOrder['change']) {
    upgrade.require(2, 'A snapshot');
    const order = { vm: view.vm, user, change };
    const host = await hostFor(view, order);
    if (host === self) return begin(options, order);
    const knowledge = storage.exportEntries(view.vm);
    return peer.ask(host, 'manager.snapshot', { ...order, knowledge }, timings.changeTimeoutMs);
  }

  return {
    list: async (nameOrId) => (await find(nameOrId)).spec.snapshots ?? [],
    async create(nameOrId, request, user) {
      if (request.name !== undefined && !vmNameRule.allows(request.name)) {
        throw refused('name', `expected ${vmNameRule.syntax}`);
      }
      if ((request.description ?? '').length > maxDescriptionLength) {
        throw refused('description', `it has more than ${maxDescriptionLength} characters`);
      }
      const view = await find(nameOrId);
      assertMaySnapshot(view.spec, request.name);
      if (request.memory === true && views.running(view) === null) {
        const text = `VM ${view.name} is not running, so it has no memory to save`;
        throw new HoldfastError('not-running', text, { todo: 'Leave out `--memory`.' });
      }
      return send(view, user, { create: request });
    },
    async revert(nameOrId, name, removeLater, user) {
      const view = await find(nameOrId);
      assertMayRevert(view.spec, name, removeLater);
      return send(view, user, { revert: name, removeLater });
    },
    async remove(nameOrId, name, user) {
      const view = await find(nameOrId);
      snapshotNamed(view.spec, name);
      return send(view, user, { remove: name });
    },
  };
}

async function begin(options: Options, { vm, user, change }: SnapshotOrder): Promise<Task> {
  const { runner, views, tasks } = options;
  const { name } = views.find(vm);
  const start = (kind: string, title: string, work: (task: TaskControl) => Promise<string>) => {
    const spec = { kind, title, vm: { vm, name }, user };
    return tasks.get(tasks.start(spec, async (task) => ({ snapshot: await work(task) })).id);
  };
  if ('create' in change) {
    return start('snapshot.create', `Snapshot VM ${name}`, async (task) => {
      return (await runner.snapshots.create(vm, change.create, reporter(task, 'saved'))).name;
    });
  }
  if ('revert' in change) {
    return start('snapshot.revert', `Revert VM ${name} to ${change.revert}`, async (task) => {
      const report = reporter(task, 'restored');
      await runner.snapshots.revert(vm, change.revert, change.removeLater, report);
      return change.revert;
    });
  }
  const title = `Remove snapshot ${change.remove} of VM ${name}`;
  return start('snapshot.remove', title, async (task) => {
    await runner.snapshots.remove(vm, change.remove, reporter(task, 'merged'));
    return change.remove;
  });
}

function reporter(task: TaskControl, verb: string) {
  return (doneBytes: number, totalBytes: number): void =>
    task.progress(`${roundSize(doneBytes)} ${verb}`, (100 * doneBytes) / Math.max(1, totalBytes));
}
