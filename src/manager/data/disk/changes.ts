// The tasks of `disk add` and `disk remove`.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise, option } from '../../../model/facts/action.ts';
import { type StoragePolicy, strongestFirst } from '../../../model/policy.ts';
import { namedStorageOf } from '../../../model/storage/backing.ts';
import { withRemovedDisk } from '../../../model/storage/disk-list.ts';
import { needsPurge } from '../../../model/storage/recycle-bin.ts';
import { assertDistinctLabels } from '../../../model/vm/device-labels/labels.ts';
import { markAt } from '../../../model/vm/disk-mark.ts';
import { isExcluded } from '../../../model/vm/disk-settings.ts';
import { unusableText } from '../../../model/vm/path-disk.ts';
import { assertRemovable } from '../../../model/vm/settings/removal-lock.ts';
import { shareDisks } from '../../../model/vm/share.ts';
import {
  type DiskSpec,
  hardDisks,
  isPathDisk,
  isRbdDisk,
  isRemovedDisk,
  isScratch,
  objectDisks,
  type VmSpec,
} from '../../../model/vm/vm.ts';
import type { FillDisk } from '../../../runner/api.ts';
import { type AddedDisk, type RemovedDisk } from '../../../schema/storage/disk.ts';
import type { DiscardRequest } from '../../../schema/vm/recycle-bin.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { dataIdOf, diskNamed } from '../../disk-named.ts';
import { refused } from '../../refused.ts';
import type { DiskRequest } from '../../requests.ts';
import { assertMayLock } from '../../services/dispatch/placement.ts';
import { externalDisksOf } from '../../services/identity/identity.ts';
import { knownFacts, sizedDisk } from '../../services/images/lookup.ts';
import { type Agreed, assertAgreed } from '../../services/vm/fingerprint.ts';
import { assertNoFormerWriter, fenceWarningOf } from '../../services/vm/former-guests.ts';
import type { VmImport } from '../../services/vm/import.ts';
import { assertAccessible } from '../../services/vm/in-use.ts';
import { type Keeping, keepingFor, outcomeOf } from '../../services/vm/keeping.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { assertPathFormats, assertPathsFree } from '../../vms/definition/parts/disks.ts';
import { withChangedHardware } from '../../vms/definition/parts/hardware.ts';
import {
  assertImagesFree,
  assertUnowned,
  withDefaultStorage,
  withImages,
} from '../../vms/definition/rbd-disks.ts';
import { toDisk } from '../../vms/definition/spec.ts';

interface Removal {
  readonly remove: string;
  /** Only snapshots had the disk when the user asked. */
  readonly fromSnapshots?: true;
  /** What held its data when the user asked, because a later disk may get its name. */
  readonly backing?: string | null;
  readonly bin?: Keeping;
}

const diskChange = {
  message: 'manager.changeDisks',
  whileOff: 'lockHolder',
} as const;

export function createDiskChanges(context: ManagerContext) {
  const { dispatcher, runner, storage, views, forwarding, identities } = context;
  const add = dispatcher.define<{ change: { add: DiskSpec } }, AddedDisk>({
    ...diskChange,
    kind: 'disk.add',
    addsObjectsTo: ({ vm }) => vm,
    variant: 'add',
    describe: ({ name }) => ({ title: `Add a disk to VM ${name}` }),
    async work({ vm, name, spec }, { change }, { control }) {
      const alone = { ...spec, disks: [change.add] };
      const warning = await fenceWarningOf(context, alone);
      const added = await identities.holding(
        { vm, name, values: externalDisksOf(alone.disks) },
        () =>
          runner.diskChanges.add(vm, change.add, control, () => {
            assertPathsFree(alone, () => storage.vms());
            assertImagesFree(alone, () => storage.vms());
          }),
      );
      return warning === null ? added : { ...added, warning };
    },
  });
  const remove = dispatcher.define<Agreed & { change: Removal }, RemovedDisk>({
    ...diskChange,
    kind: 'disk.remove',
    toleratesLostDisks: true,
    variant: 'remove',
    describe: ({ name }, { change }) => ({ title: `Remove ${name}/${change.remove}` }),
    precondition: (view, { change: { remove: of, bin }, ...agreed }) =>
      assertAgreed(context, view, { change: 'remove-disk', of, ...bin }, agreed),
    async work({ vm }, { change }, { control }) {
      const check = () => {
        assertAsAsked(context, views.find(vm), change);
        assertNoFormerWriter(context, views.find(vm), change.remove);
      };
      await runner.diskChanges.remove(vm, change.remove, control, check, change.bin);
      return { disk: change.remove, ...outcomeOf(context, vm, change.bin) };
    },
  });
  const copy = defineCopy(context);
  return {
    addDisk: forwarding.routed('addDisk', (vm, request: DiskRequest, user: string | null) =>
      request.from !== undefined
        ? copy(vm, request, request.from, user)
        : add.request(vm, user, async (view) => ({
            change: { add: await defineDisk(context, view, request) },
          })),
    ),
    /** Like `addDisk`, with content from the caller. The VM must not run on another host. */
    importDisk: forwarding.onlyHere(async (vm, request: DiskRequest, user: string | null) =>
      importDisk(context, await dispatcher.find(vm), request, user),
    ),
    removeDisk: forwarding.routed(
      'removeDisk',
      (vm, disk: string, user: string | null, purge?: boolean, agreed?: Agreed) =>
        remove.request(vm, user, async (view) => {
          const change = removalOf(context, view, disk, { user, purge });
          await pinAddresses(context, view, diskNamed(view.spec, disk));
          return { change, ...agreed };
        }),
    ),
    async checkDiskRemoval(view: VmView, { of, purge }: DiscardRequest): Promise<Keeping> {
      const change = removalOf(context, view, of, { user: null, purge });
      await remove.check(view, { change });
      assertNoFormerWriter(context, view, of);
      withRemovedDisk(view.spec, of);
      const { keep, ...bin } = change.bin;
      const mark = keep && markAt(keep, context.clock.wallTime());
      storage.spareDisks.rehearse(view.vm, (spec) => withRemovedDisk(spec, of), [], {
        keep: mark && { kind: 'disk', disk: of, mark },
        purge: bin.purge,
      });
      return change.bin;
    },
  };
}

function removalOf(
  context: ManagerContext,
  view: VmView,
  disk: string,
  request: { readonly user: string | null; readonly purge: boolean | undefined },
): Removal & { readonly bin: Keeping } {
  const found = diskNamed(view.spec, disk);
  assertRemovable(view.spec, disk);
  assertNotServed(context, view, found);
  const bin = disposalOf(context, view, found, request);
  const backing = dataIdOf(context, view, found);
  return { remove: disk, backing, bin, ...(isRemovedDisk(found) && { fromSnapshots: true }) };
}

/** Adds a disk with the content of a library image or a URL, which the VM's host reads. */
function defineCopy(context: ManagerContext) {
  const { dispatcher, imageSources } = context;
  const copy = dispatcher.define<{ request: DiskRequest; from: string }, AddedDisk>({
    kind: 'disk.add',
    message: 'manager.addDiskFrom',
    whileOff: 'lockHolder',
    addsObjectsTo: ({ vm }) => vm,
    describe: ({ name }) => ({ title: `Add a disk to VM ${name}` }),
    work: (view, { request, from }, task) =>
      imageSources.using(task, async (open) => {
        const { facts, copyTo, parentFor } = await open(from);
        const disk = await defineDisk(
          context,
          view,
          sizedDisk(request, () => facts),
        );
        const fill: FillDisk = (served, flush) => copyTo(served).then(flush);
        // A base image would outlast the project's refusal.
        const grown = { ...view.spec, disks: [...view.spec.disks, disk] };
        if (grown.project !== undefined) await context.projectLimits.trial()(grown, view);
        const parent = request.full === true ? null : await parentFor(disk);
        return context.runner.diskChanges.add(
          view.vm,
          disk,
          task.control,
          () => {},
          parent ?? fill,
        );
      }),
  });
  return (vm: string, request: DiskRequest, from: string, user: string | null) =>
    copy.request(vm, user, async (view) => {
      await defineDisk(context, view, sizedDisk(request, knownFacts(context)));
      return { request, from };
    });
}

/** Refuses to remove the data disk of a running share. Linux lets a mounted disk be unplugged, so clients would lose writes. */
function assertNotServed({ views }: ManagerContext, view: VmView, disk: DiskSpec): void {
  if (!view.spec.share || shareDisks([disk]).length === 0 || views.running(view) === null) return;
  throw new HoldfastError('conflict', `Share ${view.name} serves its files from ${disk.name}`, {
    hint: advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm: view.name })}.`,
  });
}

/** A removal does not delete a file or an adopted image. */
const isUsers = (disk: DiskSpec): boolean =>
  isPathDisk(disk) || (isRbdDisk(disk) && disk.adopted === true);

function disposalOf(
  context: ManagerContext,
  view: VmView,
  disk: DiskSpec,
  request: { readonly user: string | null; readonly purge: boolean | undefined },
): Keeping {
  if (request.purge === true) return { purge: true };
  if (isRemovedDisk(disk)) {
    const text = `${view.name}/${disk.name} is removed already, and only its snapshots have it`;
    throw needsPurge(
      text,
      advise`To delete it from the snapshots for good, add ${option('purge', '`--purge`')}.`,
    );
  }
  if (isUsers(disk)) return {};
  return isScratch(disk) ? { whyNot: 'it was a scratch disk' } : keepingFor(context, view, request);
}

/** Of two equal requests that have waited, the second must not delete the disk from the snapshots, nor its successor. */
function assertAsAsked(context: ManagerContext, view: VmView, removal: Removal): void {
  const { remove, fromSnapshots, backing = null } = removal;
  const disk = view.spec.disks.find(({ name }) => name === remove);
  if (disk === undefined) return;
  assertRemovable(view.spec, remove);
  assertNotServed(context, view, disk);
  if (backing !== null && backing !== dataIdOf(context, view, disk)) {
    const hint = advise`Check ${action('GET /v1/objects', { query: { vm: view.name } })} before you repeat the command.`;
    throw new HoldfastError('conflict', 'it was replaced or moved meanwhile', { hint });
  }
  if (isRemovedDisk(disk) === (fromSnapshots === true)) return;
  const text = fromSnapshots ? 'the VM has got it back meanwhile' : 'it was removed meanwhile';
  throw new HoldfastError('conflict', text);
}

/** Without recorded addresses, the disks behind a removed one would move up. */
async function pinAddresses({ storage, ha }: ManagerContext, view: VmView, removed: DiskSpec) {
  const pinned = (spec: VmSpec) => withChangedHardware(spec, {}, ha.hosts());
  if (view.spec.hardware !== undefined || pinned(view.spec) === view.spec) return;
  withRemovedDisk(view.spec, removed.name); // refuses before anything is changed
  await storage.changeSpec(view.vm, pinned);
}

/** The content comes through a socket on this host, so the task cannot go to another. */
async function importDisk(
  context: ManagerContext,
  view: VmView,
  request: DiskRequest,
  user: string | null,
) {
  for (const key of ['path', 'image', 'scratch', 'from'] as const) {
    if (request[key]) throw refused(key, 'not allowed for a disk whose content is imported');
  }
  const disk = await defineDisk(context, view, request);
  const host = context.views.running(view)?.host;
  if (host !== undefined && host !== context.peer.self) {
    const text = `VM ${view.name} runs on ${host}, and only that host can import a disk for it`;
    const hint = `Run the command on ${host}, or stop the VM first.`;
    throw new HoldfastError('conflict', text, { hint });
  }
  await assertMayLock(context, view);
  return beginImport(context, view, disk, user);
}

/** That of the VM's most tolerant hard disk, so that a new one does not weaken its failover. */
export function policyOf({ disks }: VmSpec): StoragePolicy | undefined {
  return objectDisks(hardDisks(disks).filter((disk) => !isScratch(disk)))
    .map(({ policy }) => policy)
    .sort(strongestFirst)[0];
}

/** Checks the disk as `vm create` would. It gets its name when the VM's lock is held. */
export async function defineDisk(
  context: ManagerContext,
  view: VmView,
  asked: DiskRequest,
): Promise<DiskSpec> {
  const { storage, runner, policies, peer, projectLimits } = context;
  assertAccessible(view);
  const { name, memoryBytes } = view.spec;
  const defaultStorage = runner.cephPools.defaultStorage();
  const [request = asked] = withDefaultStorage(
    { name, memoryBytes, disks: [asked] },
    defaultStorage,
  ).disks;
  const common = policyOf(view.spec) ?? (await policies.resolve('policy', undefined));
  const disk = { ...(await toDisk(request, 0, common, policies)), name: 'new disk' };
  if (isExcluded(disk)) context.upgrade.require('excludedDisks');
  if (disk.label !== undefined) {
    assertDistinctLabels('disks', [...hardDisks(view.spec.disks), disk]);
  }
  const alone = { ...view.spec, disks: [disk] };
  if (isPathDisk(disk)) {
    const known = await runner.pathIdentities.identified(view.spec, disk);
    assertPathsFree({ ...alone, disks: [known] }, () => storage.vms());
    // The VM's next start would fail without it.
    const problem = await runner.pathProblem(disk.path);
    if (problem !== null) {
      const text = unusableText(name, disk, peer.self, problem);
      throw new HoldfastError('path-unusable', text);
    }
    await assertPathFormats([request], runner);
    return known;
  }
  if (namedStorageOf(disk) === undefined) return projectLimits.limitScratch(view.spec, disk);
  const complete = await withImages(alone, view.vm, runner.cephPools, () => storage.vms());
  await assertUnowned(complete, view.vm, context);
  return complete.disks[0] as DiskSpec;
}

/** Resolves when the new disk can be written. */
function beginImport(
  context: ManagerContext,
  { vm, name }: VmView,
  disk: DiskSpec,
  user: string | null,
): Promise<Omit<VmImport, 'writtenBytes'>> {
  return new Promise((resolve, reject) => {
    const { promise: finished, resolve: finish } = Promise.withResolvers<void>();
    const { promise: aborted, reject: abort } = Promise.withResolvers<never>();
    aborted.catch(() => undefined); // the task may be cancelled before the disk is filled
    const fill: FillDisk = (served, flush) => {
      resolve({ vm, disks: [served], done, finish, abort });
      return Promise.race([aborted, finished.then(flush)]);
    };
    const spec = {
      kind: 'disk.add',
      title: `Import a disk for VM ${name}`,
      vm: { vm, name },
      user,
    };
    const started = context.tasks.start({ ...spec, cancelRole: 'operator' }, ({ control }) => {
      control.onCancel(abort);
      return context.runner.diskChanges.add(vm, disk, control, () => {}, fill);
    });
    const done = started.done.then(() => undefined);
    done.catch(reject);
  });
}
