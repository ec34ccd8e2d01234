// `snapshot list|set|warn-after`, and the tasks of `snapshot create|revert|remove`.

import { holds, isSuited, lessMemory, type Target } from '../../../ha/placement/placement.ts';
import { aboutVm, HoldfastError, reworded } from '../../../model/errors.ts';
import { action, advise, option } from '../../../model/facts/action.ts';
import { footprintOf, footprintText, freed } from '../../../model/ha/footprint.ts';
import { vmNameRule } from '../../../model/names.ts';
import { added, lackText, requiredDevices } from '../../../model/passthrough/counts.ts';
import { immobilityError } from '../../../model/passthrough/immobility.ts';
import type { Precondition } from '../../../model/settings/editor.ts';
import { snapshotWarningMs } from '../../../model/settings/settings.ts';
import {
  assertNotReverting,
  snapshotNamed,
  withHardwareOf,
} from '../../../model/snapshots/chain.ts';
import {
  assertMayRevert,
  assertMaySnapshot,
  type SnapshotRequest,
  withRevertBegun,
  withState,
} from '../../../model/snapshots/edits.ts';
import { assertWholeSnapshot } from '../../../model/standby/recovery-points.ts';
import { withExpiry } from '../../../model/storage/snapshot-expiry.ts';
import { markAt } from '../../../model/vm/disk-mark.ts';
import { maxDescriptionLength } from '../../../model/vm/snapshot.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import { flatMapOf, inSlices } from '../../../ports/slices.ts';
import type { DiscardRequest, Removal } from '../../../schema/vm/recycle-bin.ts';
import type { ListedSnapshot, SnapshotWarning } from '../../../schema/vm/snapshots.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { assertPoolsHaveDevices, poolLackOf } from '../../cluster/pools/supply.ts';
import { lostGroupNotes } from '../../network/firewall/group-copies.ts';
import { refused } from '../../refused.ts';
import type { TaskDefinition } from '../../services/dispatch/definition.ts';
import { IdentityInUse, identityOf } from '../../services/identity/identity.ts';
import { type Agreed, assertAgreed } from '../../services/vm/fingerprint.ts';
import { type Keeping, keepingFor, outcomeOf } from '../../services/vm/keeping.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { assertSomeHostIsLargeEnough } from '../../vms/definition/parts/hardware.ts';
import { listedSnapshots } from './listing.ts';

type SnapshotTask<Change> = TaskDefinition<
  Agreed & { readonly change: Change },
  { snapshot: string; notes?: string[] } & Partial<Removal>
>;

const common = {
  message: 'manager.snapshot',
  whileOff: 'lockHolder',
} as const;

export function createSnapshots(context: ManagerContext) {
  const { dispatcher, upgrade } = context;
  const { routed } = context.forwarding;
  const { spareDisks } = context.storage;
  const create = dispatcher.define(createTask(context));
  const revert = dispatcher.define(revertTask(context));
  const remove = dispatcher.define(removeTask(context));
  const begin = routed('createSnapshot', (vm, request: SnapshotRequest, user: string | null) =>
    create.request(vm, user, () => ({ change: { create: request } })),
  );
  function revertOrder(
    view: VmView,
    name: string,
    removeLater: boolean,
    request: { user: string | null; purge: boolean | undefined },
  ) {
    const isStandby = view.spec.standby !== undefined;
    const bin = isStandby && !request.purge ? {} : keepingFor(context, view, request);
    return { change: { revert: name, removeLater, bin } };
  }
  return {
    ...housekeeping(context),
    async checkRevert(view: VmView, { of, purge }: DiscardRequest): Promise<Keeping> {
      const order = revertOrder(view, of, true, { user: null, purge });
      await revert.check(view, order);
      const { bin } = order.change;
      const mark = bin.keep && markAt(bin.keep, context.clock.wallTime());
      spareDisks.rehearseEdit(view.vm, (spec) => withRevertBegun(spec, of, true, mark), purge);
      await checkFormerHardware(context, view, of);
      return bin;
    },
    async checkRemoval(view: VmView, { of, purge }: DiscardRequest): Promise<Keeping> {
      await remove.check(view, { change: { remove: of } });
      assertNotReverting(view.spec);
      const { id } = snapshotNamed(view.spec, of);
      const edit = (spec: VmSpec) => withState(spec, id, 'ready', { state: 'removing' });
      spareDisks.rehearseEdit(view.vm, edit, purge);
      return {};
    },
    async create(vm: string, request: SnapshotRequest, user: string | null) {
      // A proxy of release 0.8.0 would take the snapshot without its expiry.
      if (request.expiresInMs !== undefined) upgrade.require('snapshotExpiry');
      return begin(vm, request, user);
    },
    revert: routed(
      'revertSnapshot',
      (
        vm,
        name: string,
        removeLater: boolean,
        user: string | null,
        purge?: boolean,
        agreed?: Agreed,
      ) =>
        revert.request(vm, user, (view) => ({
          ...revertOrder(view, name, removeLater, { user, purge }),
          ...agreed,
        })),
    ),
    /** The task ends when the snapshot is gone. Cancelling it stops the removal, and another call resumes that. */
    remove: routed(
      'removeSnapshot',
      (vm, name: string, user: string | null, purge?: boolean, agreed?: Agreed) =>
        remove.request(vm, user, () => ({
          change: { remove: name, ...(purge && { purge }) },
          ...agreed,
        })),
    ),
  };
}

function housekeeping(context: ManagerContext) {
  const { storage, views, settings, upgrade, usedSpace, clock } = context;
  const { routed } = context.forwarding;
  async function list(nameOrId: string): Promise<ListedSnapshot[]> {
    await storage.caughtUp();
    const { vm } = views.find(nameOrId);
    const measured = await usedSpace.measured(vm);
    return listedSnapshots(context, views.find(vm), measured);
  }
  const warning = (): SnapshotWarning => ({ afterMs: snapshotWarningMs(settings) });
  return {
    /** The oldest first. */
    list: routed('listSnapshots', list),
    async listAll(): Promise<ListedSnapshot[]> {
      await storage.caughtUp();
      const measured = await usedSpace.measured();
      const each = flatMapOf(storage.vmIds(), (vm) => {
        const view = storage.vm(vm);
        return view === null ? [] : listedSnapshots(context, view, measured);
      });
      return (await inSlices(clock, each)).sort((a, b) => a.createdAtMs - b.createdAtMs);
    },
    /** With null it never expires. It takes no lock, so it also works during a backup or a migration. */
    setExpiry: routed('setSnapshotExpiry', async (nameOrId, name: string, inMs: number | null) => {
      upgrade.require('snapshotExpiry');
      await storage.caughtUp();
      const { vm } = views.find(nameOrId);
      await storage.changeSpec(vm, (spec) => withExpiry(spec, name, inMs));
      return { snapshot: name, expiresInMs: inMs };
    }),
    warning,
    async setWarning(afterMs: number, condition?: Precondition) {
      upgrade.require('snapshotWarning');
      const written = await settings.change('snapshotWarning', () => ({ afterMs }), '', condition);
      return { ...warning(), ...written };
    },
  };
}

function createTask({ runner }: ManagerContext): SnapshotTask<{ create: SnapshotRequest }> {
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
        throw new HoldfastError('not-running', text, {
          hint: advise`Leave out ${option('memory', '`--memory`')}.`,
        });
      }
      const tie = memory === true ? immobilityError(view.activeSpec, 'memorySnapshot') : null;
      if (tie === null) return;
      const text = aboutVm(view.name, tie.message, `Cannot save the memory of VM ${view.name}`);
      throw new HoldfastError('conflict', text, { hint: tie });
    },
    async work({ vm }, { change }, { control }) {
      const { name } = await runner.snapshots.create(vm, change.create, control);
      return { snapshot: name };
    },
  };
}

function revertTask(
  context: ManagerContext,
): SnapshotTask<{ revert: string; removeLater: boolean; bin?: Keeping }> {
  const { runner, identities, settings } = context;
  return {
    ...common,
    kind: 'snapshot.revert',
    variant: 'revert',
    toleratesLostDisks: true,
    describe: ({ name }, { change }) => ({
      title: `Revert VM ${name} to ${change.revert}`,
      bytesVerb: 'restored',
    }),
    precondition: (view, { change, ...agreed }) =>
      assertAgreed(context, view, { change: 'revert', ...change.bin }, agreed),
    check(view, { change }, isRunning) {
      const { spec } = view;
      const target = assertMayRevert(spec, change.revert, change.removeLater);
      assertWholeSnapshot(target);
      // A guest is not ended for hardware that cannot start.
      if (!isRunning) return;
      const reverted = withHardwareOf(spec, target);
      assertSomeHostIsLargeEnough(reverted, context);
      assertPoolsHaveDevices(reverted, settings);
      assertRoomToRevert(context, view, reverted);
    },
    async work({ vm, name, spec }, { change }, { control }) {
      const target = snapshotNamed(spec, change.revert);
      const values = identityOf(target.settings, vm);
      const revert = () =>
        runner.snapshots.revert(vm, change.revert, change.removeLater, control, change.bin);
      await identities.holding({ vm, name, values }, revert).catch((cause: unknown) => {
        throw explained(cause, name, change.revert);
      });
      const reverted = withHardwareOf(spec, target);
      const lack = poolLackOf(reverted, settings);
      const notes = lostGroupNotes(reverted, settings);
      if (lack !== null) notes.push(`It cannot start while ${lack.text}`);
      return {
        snapshot: change.revert,
        ...(notes.length > 0 && { notes }),
        ...outcomeOf(context, vm, change.bin),
      };
    },
  };
}

function explained(error: unknown, vm: string, snapshot: string): unknown {
  if (!(error instanceof IdentityInUse)) return error;
  const more = `and snapshot ${snapshot} would give it to ${vm} too`;
  const hint = `Change that VM with \`holdfast vm set\`, or copy the snapshot: \`holdfast vm clone ${vm} NEW --snapshot ${snapshot}\`.`;
  return reworded(error, (why) => `${why}, ${more}`, hint);
}

/** Throws what the commit of a revert would meet: the project's limits, and addresses that another VM has got. */
async function checkFormerHardware(context: ManagerContext, view: VmView, snapshot: string) {
  const { vm, name, spec } = view;
  if (spec.standby !== undefined) return;
  if (spec.project !== undefined)
    await context.projectLimits.trial()(withRevertBegun(spec, snapshot, true), view);
  const values = identityOf(snapshotNamed(spec, snapshot).settings, vm);
  try {
    context.identities.check({ vm, name, values });
  } catch (error) {
    throw explained(error, name, snapshot);
  }
}

function removeTask(context: ManagerContext): SnapshotTask<{ remove: string; purge?: true }> {
  return {
    ...common,
    kind: 'snapshot.remove',
    variant: 'remove',
    toleratesLostDisks: true,
    describe: ({ name }, { change }) => ({
      title: `Remove snapshot ${change.remove} of VM ${name}`,
      bytesVerb: 'merged',
    }),
    precondition: (view, { change: { remove: of, purge }, ...agreed }) =>
      assertAgreed(context, view, { change: 'remove-snapshot', of, purge }, agreed),
    check({ spec }, { change }) {
      snapshotNamed(spec, change.remove);
    },
    isBegun: ({ spec }, { change }) => snapshotNamed(spec, change.remove).state !== 'ready',
    async work({ vm }, { change }, { control }) {
      await context.runner.snapshots.remove(vm, change.remove, control, change.purge);
      return { snapshot: change.remove };
    },
  };
}

/** Checks that a running VM could start again with the hardware of a snapshot, before its guest is killed for the revert. */
function assertRoomToRevert(
  { ha, views }: Pick<ManagerContext, 'ha' | 'views'>,
  view: VmView,
  reverted: VmSpec,
): void {
  const place = views.running(view);
  const targets = ha.targets();
  const here = targets.find(({ host }) => host === place?.host);
  if (place === null || here === undefined) return;
  const held = (place.guest.passedDevices ?? []).filter(({ isPresent }) => isPresent);
  const devices = held.reduce((all, { pool }) => added(all, { [pool]: 1 }) ?? all, {});
  const own = { ...footprintOf([view.activeSpec], here.offer), devices };
  const [afterKill = here] = lessMemory([here], [[here.host, freed(own)]]);
  // Only HA would start it on another host.
  const fitsElsewhere = (target: Target): boolean =>
    reverted.protected && isSuited(reverted, target) && holds(target, [reverted]);
  if (holds(afterKill, [reverted]) || targets.some(fitsElsewhere)) return;

  const lack =
    lackText(afterKill.freeDevices, requiredDevices([reverted])) ??
    `less than ${footprintText(reverted, here.offer, 'of free')}`;
  const others = reverted.protected ? ', and no other host has room for it' : '';
  const text = `VM ${view.name} could not start again: ${here.host} has ${lack}${others}`;
  const hint = advise`To revert all the same, stop it first: ${action('POST /v1/vms/:vm/stop', { vm: view.name })}.`;
  throw new HoldfastError('no-capacity', text, { hint });
}
