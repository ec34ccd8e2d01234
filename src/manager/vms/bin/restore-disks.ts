// The tasks that bring disks back from the recycle bin into their old place: a removed disk, or the state before a restore
// or a revert. The store checks the quota at the commit.

import { withStateBack } from '../../../model/backup/item-return.ts';
import { assertRestored } from '../../../model/backup/live-restore.ts';
import { HoldfastError, reworded } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { diskItemText } from '../../../model/storage/bin-text.ts';
import type { KeepRequest } from '../../../model/vm/disk-mark.ts';
import { hardDisks, type VmSpec } from '../../../model/vm/vm.ts';
import type { BinRestored } from '../../../schema/vm/recycle-bin.ts';
import type { BinnedDisks, VmView } from '../../../storage/api/storage.ts';
import { poolLackOf } from '../../cluster/pools/supply.ts';
import { lostGroupNotes } from '../../network/firewall/group-copies.ts';
import type { TaskDefinition } from '../../services/dispatch/definition.ts';
import { IdentityInUse, ownedBy } from '../../services/identity/identity.ts';
import { keepRequest, outcomeOf } from '../../services/vm/keeping.ts';
import type { ManagerContext } from '../../shared-context.ts';

interface Order {
  readonly item: string;
  readonly keep: KeepRequest;
}

type ReturnTask = TaskDefinition<Order, BinRestored>;

const common = {
  kind: 'bin.restore',
  whileOff: 'lockHolder',
  toleratesLostDisks: true,
} as const;

export function createDiskReturns(context: ManagerContext) {
  const { dispatcher, tasks } = context;
  const [ofDisk, ofState] = [diskTask(context), stateTask(context)];
  const [disk, state] = [dispatcher.define(ofDisk), dispatcher.define(ofState)];
  return async ({ view, item }: BinnedDisks, user: string | null): Promise<BinRestored> => {
    const task = await (item.kind === 'disk' ? disk : state).request(view.vm, user, (present) => {
      const keep = keepRequest(context, present, user);
      // What an undo displaces is kept even if the bin has been turned off since.
      return { item: item.mark.id, keep: { ...keep, keepMs: keep.keepMs || item.mark.keepMs } };
    });
    return (await tasks.resultOf(task)) as BinRestored;
  };
}

function found({ storage }: ManagerContext, { vm }: VmView, { item }: Order): BinnedDisks {
  const binned = storage.bin.diskItem(vm, item);
  if (binned !== null) return binned;
  throw new HoldfastError('unknown-item', `The recycle bin has no item ${item}`);
}

function assertReturnable({ view, item, obstacle }: BinnedDisks): void {
  if (obstacle === null) return;
  const text = `${diskItemText(item, view.name)} cannot come back: ${obstacle}`;
  throw new HoldfastError('inaccessible', text, { hint: '' });
}

function diskTask(context: ManagerContext): ReturnTask {
  const { runner, emit } = context;
  return {
    ...common,
    message: 'manager.returnDisk',
    describe: ({ name }) => ({ title: `Bring a removed disk back to VM ${name}` }),
    check(view, order) {
      const binned = found(context, view, order);
      const { item, spares } = binned;
      assertReturnable(binned);
      if (spares.length <= 1) return;
      const text = `${diskItemText(item, view.name)} was removed during the merge of a snapshot, so it can come back only as a copy`;
      const hint = `Run \`holdfast bin restore ${order.item} --to ${view.name}\`.`;
      throw new HoldfastError('conflict', text, { hint });
    },
    async work(view, order, { control }) {
      const { vm, name } = view;
      const { item } = found(context, view, order);
      const former = item.kind === 'disk' ? item.disk : null;
      const { disk, isAttached } = await runner.diskChanges.bringBack(vm, order.item, control);
      const text = `${diskItemText(item, name)} is back from the recycle bin`;
      emit('bin.restored', disk === former?.name ? text : `${text} as ${disk}`, view, { disk });
      const now = context.views.find(vm);
      const { label } = now.spec.disks.find((one) => one.name === disk) ?? {};
      const notes = [
        disk !== former?.name && `It is ${disk} now, because the name ${former?.name} was taken`,
        label !== former?.label && `It has no label, because another disk has "${former?.label}"`,
        !isAttached && context.views.running(now) !== null && 'The guest does not have it yet',
      ];
      return { kind: 'disk', vm, name, disk, notes: notes.filter((note) => note !== false) };
    },
  };
}

function planned(view: VmView, { item }: BinnedDisks): VmSpec {
  assertRestored(view.spec);
  try {
    return item.kind === 'disk' ? view.spec : withStateBack(view.spec, item);
  } catch (error) {
    throw reworded(error, (why) => `The ${item.kind} of VM ${view.name} cannot be undone: ${why}`);
  }
}

/** Another VM may have been given an address, a file or an image that this one had. */
function claimOf(view: VmView, spec: VmSpec) {
  const values = [...ownedBy({ ...view, spec, activeSpec: spec }).keys()];
  return { vm: view.vm, name: view.name, values };
}

function explained(error: unknown, name: string): unknown {
  if (!(error instanceof IdentityInUse)) return error;
  const text = (why: string) => `${why}, and the undo would give it to ${name} too`;
  return reworded(error, text, 'Change or remove that VM first.');
}

/** Throws what would refuse the undo of a restore or a revert, other than that the VM runs. */
export async function checkUndo(context: ManagerContext, binned: BinnedDisks): Promise<void> {
  const { view, item } = binned;
  if (item.kind === 'disk') return;
  const spec = planned(view, binned);
  assertReturnable(binned);
  if (spec.project !== undefined) await context.projectLimits.trial()(spec, view);
  assertClaimable(context, binned, view);
}

function assertClaimable({ identities }: ManagerContext, binned: BinnedDisks, view: VmView): void {
  try {
    if (binned.item.kind !== 'disk') identities.check(claimOf(view, planned(view, binned)));
  } catch (error) {
    throw explained(error, view.name);
  }
}

function stateTask(context: ManagerContext): ReturnTask {
  const { runner, identities, settings, emit } = context;
  return {
    ...common,
    message: 'manager.returnState',
    describe: ({ name }) => ({ title: `Give VM ${name} its former disks`, bytesVerb: 'restored' }),
    check(view, order, isRunning) {
      assertClaimable(context, found(context, view, order), view);
      if (!isRunning) return;
      const hint = advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm: view.name })}.`;
      const text = `VM ${view.name} is running, so it cannot get its former disks back`;
      throw new HoldfastError('already-running', text, { hint });
    },
    async work(view, order, { control }) {
      const { vm, name } = view;
      const binned = found(context, view, order);
      const { kind } = binned.item;
      const spec = planned(view, binned);
      await identities
        .holding(claimOf(view, spec), () =>
          runner.snapshots.undo(vm, order.item, control, order.keep),
        )
        .catch((error: unknown) => {
          throw explained(error, name);
        });
      emit('bin.restored', `VM ${name} has its state from before a ${kind} back`, view);
      const { binItem } = outcomeOf(context, vm, order);
      const gone = hardDisks(view.spec.disks).filter((disk) =>
        hardDisks(spec.disks).every((one) => one.name !== disk.name),
      );
      const lack = poolLackOf(spec, settings);
      const notes = [
        ...gone.map((disk) => `It no longer has its ${disk.name}`),
        ...lostGroupNotes(spec, settings),
        ...(lack === null ? [] : [`It cannot start while ${lack.text}`]),
      ];
      return { kind, vm, name, notes, ...(binItem && { binItem }) };
    },
  };
}
