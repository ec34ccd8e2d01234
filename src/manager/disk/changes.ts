// `disk add` and `disk remove`: checks the request, and passes it to the host that runs the VM, where it becomes a task.
// For a VM that is off, this host does it.

import type { Ha } from '../../ha/api.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { Task } from '../../model/operations/task.ts';
import { withRemovedDisk } from '../../model/vm/disk-list.ts';
import { unusableText } from '../../model/vm/path-disk.ts';
import { type DiskSpec, isPathDisk, isRbdDisk, type VmSpec } from '../../model/vm/vm.ts';
import type { Peer } from '../../peer/peer.ts';
import { failing } from '../../peer/replies.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { FillDisk, Runner } from '../../runner/api.ts';
import type { StorageCatalog, VmView } from '../../storage/api/storage.ts';
import type { DiskRequest, Manager, Policies } from '../api.ts';
import type { DiskOrder, ManagerMessages } from '../messages.ts';
import type { Upgrade } from '../settings/upgrade.ts';
import type { Tasks } from '../tasks/tasks.ts';
import { withChangedHardware } from '../vm/hardware.ts';
import type { VmImport } from '../vm/import.ts';
import { assertAccessible, type InUseChecks } from '../vm/in-use.ts';
import { assertUnowned, withDefaultStorage, withImages } from '../vm/rbd-disks.ts';
import { refused } from '../vm/refused.ts';
import { assertPathFormats } from '../vm/rules.ts';
import { assertPathsFree, toDisk } from '../vm/spec.ts';
import type { VmViews } from '../vm/views.ts';

interface Options {
  readonly peer: Peer;
  readonly storage: StorageCatalog;
  readonly runner: Runner;
  readonly ha: Ha;
  readonly views: VmViews;
  readonly inUse: InUseChecks;
  readonly tasks: Tasks;
  readonly policies: Policies;
  readonly upgrade: Pick<Upgrade, 'require'>;
  readonly timings: Timings;
}

export function createDiskChanges(
  options: Options,
): Pick<Manager, 'addDisk' | 'importDisk' | 'removeDisk'> {
  const { storage, runner, ha, views, inUse, tasks, upgrade, timings } = options;
  const peer = typedPeer<ManagerMessages>(options.peer);
  const { self } = options.peer;

  async function begin({ vm, user, change }: DiskOrder): Promise<Task> {
    const { name } = views.find(vm);
    const about = { vm: { vm, name }, user };
    const { id } =
      'add' in change
        ? tasks.start({ ...about, kind: 'disk.add', title: `Add a disk to VM ${name}` }, () =>
            runner.diskChanges.add(vm, change.add),
          )
        : tasks.start(
            { ...about, kind: 'disk.remove', title: `Remove ${name}/${change.remove}` },
            () =>
              runner.diskChanges.remove(vm, change.remove).then(() => ({ disk: change.remove })),
          );
    return tasks.get(id);
  }

  peer.on('manager.changeDisks', (_from, order, _payload, reply) => {
    storage.importEntries(order.knowledge);
    begin(order).then((task) => reply.ok(task), failing(reply));
  });

  async function find(nameOrId: string): Promise<VmView> {
    upgrade.require(2, 'Adding or removing a disk');
    await storage.caughtUp(); // a host that has just started may not know that the VM was powered on
    return views.find(nameOrId);
  }

  async function hostFor(view: VmView): Promise<HostId> {
    const at = views.running(view);
    if (at !== null) return at.host;
    await inUse.assertNotExported(view);
    inUse.assertNotProtected(view);
    return self;
  }

  async function send(view: VmView, user: string | null, change: DiskOrder['change']) {
    const host = await hostFor(view);
    const order = { vm: view.vm, user, change };
    if (host === self) return begin(order);
    const knowledge = storage.exportEntries(view.vm);
    return peer.ask(host, 'manager.changeDisks', { ...order, knowledge }, timings.changeTimeoutMs);
  }

  return {
    async addDisk(nameOrId, request, user) {
      const view = await find(nameOrId);
      return send(view, user, { add: await define(options, view, request) });
    },
    async importDisk(nameOrId, request, user) {
      const view = await find(nameOrId);
      for (const key of ['path', 'image', 'scratch'] as const) {
        if (request[key]) throw refused(key, 'not allowed for a disk whose content is imported');
      }
      const disk = await define(options, view, request);
      const host = await hostFor(view);
      if (host === self) return beginImport(options, view, disk, user);
      const text = `VM ${view.name} runs on ${host}, and only that host can import a disk for it`;
      const todo = `Run the command on ${host}, or stop the VM first.`;
      throw new HoldfastError('conflict', text, { todo });
    },
    async removeDisk(nameOrId, disk, user) {
      const view = await find(nameOrId);
      if (!view.spec.disks.some(({ name }) => name === disk)) {
        const names = view.spec.disks.map(({ name }) => name).join(', ');
        const text = `VM ${view.name} has no disk "${disk}"; it has ${names}`;
        throw new HoldfastError('unknown-object', text, { todo: '' });
      }
      if (view.spec.hardware === undefined) {
        // Without recorded addresses the disks behind it would move up.
        const pinned = (spec: VmSpec) => withChangedHardware(spec, {}, ha.hosts());
        if (pinned(view.spec) !== view.spec) {
          withRemovedDisk(view.spec, disk);
          await storage.changeSpec(view.vm, pinned);
        }
      }
      return send(view, user, { remove: disk });
    },
  };
}

/** Checks the disk as `vm create` would. It gets its name when the VM's lock is held. */
async function define(
  { storage, runner, policies, peer }: Options,
  view: VmView,
  asked: DiskRequest,
): Promise<DiskSpec> {
  assertAccessible(view);
  const { name, memoryBytes } = view.spec;
  const defaultStorage = runner.storages.defaultStorage();
  const [request = asked] = withDefaultStorage(
    { name, memoryBytes, disks: [asked] },
    defaultStorage,
  ).disks;
  const common = await policies.resolve('policy', undefined);
  const disk = { ...(await toDisk(request, 0, common, policies)), name: 'new disk' };
  const alone = { ...view.spec, disks: [disk] };
  if (isPathDisk(disk)) {
    assertPathsFree(alone, () => storage.vms());
    // The VM's next start would fail without it.
    const { problem } = await runner.providers.paths.probe([disk.path], Number.POSITIVE_INFINITY);
    if (problem !== null) {
      const text = unusableText(name, disk, peer.self, problem.detail);
      throw new HoldfastError('path-unusable', text);
    }
    await assertPathFormats([request], runner);
  }
  if (!isRbdDisk(disk)) return disk;
  const complete = await withImages(alone, view.vm, runner.storages, () => storage.vms());
  await assertUnowned(complete, view.vm, runner.storages);
  return complete.disks[0] as DiskSpec;
}

/** Resolves when the new disk can be written. */
function beginImport(
  { runner, tasks }: Options,
  { vm, name }: VmView,
  disk: DiskSpec,
  user: string | null,
): Promise<Omit<VmImport, 'writtenBytes'>> {
  return new Promise((resolve, reject) => {
    let finish = (): void => {};
    let abort = (_reason: HoldfastError): void => {};
    const finished = new Promise<void>((onFinish) => {
      finish = onFinish;
    });
    const aborted = new Promise<never>((_resolve, onAbort) => {
      abort = onAbort;
    });
    aborted.catch(() => undefined);
    const fill: FillDisk = (served, flush) => {
      resolve({ vm, disks: [served], done, finish, abort });
      return Promise.race([aborted, finished.then(flush)]);
    };
    const added = runner.diskChanges.add(vm, disk, fill);
    const done = added.then(() => undefined);
    done.catch(reject);
    const cancel = () => abort(new HoldfastError('stopped', 'The import was cancelled'));
    const spec = {
      kind: 'disk.add',
      title: `Import a disk for VM ${name}`,
      vm: { vm, name },
      user,
    };
    tasks.start({ ...spec, cancel, cancelRole: 'operator' }, () => added);
  });
}
