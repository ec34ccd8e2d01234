// Chooses the VMs of a demotion, and the repository and standby settings of each.

import { lastHandover } from '../../../../model/backup/handover.ts';
import { type Listing, lineageIn } from '../../../../model/backup/lineage.ts';
import { asHoldfastError, HoldfastError } from '../../../../model/errors.ts';
import { advise, option } from '../../../../model/facts/action.ts';
import { standbyDefaults } from '../../../../model/standby/standby.ts';
import { type StandbySettings } from '../../../../model/vm/standby-mark.ts';
import type { DemoteRequest } from '../../../../schema/standby/promotion.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { readSchedules } from '../../../services/records/backup-schedules.ts';
import {
  copyOf,
  namedAddress,
  ownershipOf,
  successorOf,
} from '../../../services/records/ownership.ts';
import { repositoryNamed } from '../../../services/repositories/resolving.ts';
import { assertAccessible } from '../../../services/vm/in-use.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { selected } from './selection.ts';
import { repositoriesOf } from './takeover-watch.ts';

/** With an error, that VM cannot be demoted. */
export type Targets = ReadonlyMap<VmView, StandbySettings | HoldfastError>;

export async function demotionTargets(
  context: ManagerContext,
  request: DemoteRequest,
): Promise<Targets> {
  const { vms: _vms, tag: _tag, all: _all, ...wanted } = request;
  const { repository } = wanted;
  if (repository !== undefined) repositoryNamed(context.settings, repository);
  const read =
    repository && (await context.listings.readingOnce()(namedAddress(context, repository)));
  const listing = typeof read === 'object' ? read : null;
  // A site that returns has never used the repository that the other has set up meanwhile.
  const candidates = (view: VmView): string[] =>
    repository && listing && knowsOf(listing, view)
      ? [repository]
      : usedBy(context, view, repository);
  const applies = (view: VmView): boolean =>
    view.spec.standby ? view.spec.standby.demotion !== undefined : candidates(view).length > 0;
  const views = request.all
    ? await selected(context, request, 'VM with backups in a named repository', applies)
    : await selected(context, request, 'VM', () => true);
  const targets = new Map(
    views.map((view) => {
      try {
        return [view, settingsOf(context, view, wanted, candidates(view))] as const;
      } catch (error) {
        return [view, asHoldfastError(error)] as [VmView, StandbySettings | HoldfastError];
      }
    }),
  );
  const isTakenOver = (view: VmView): boolean => {
    const head = listing && lineageIn(listing, copyOf(view).origin).head;
    return (
      !view.spec.standby && ((successorOf(context, view.vm) ?? head)?.vm ?? view.vm) !== view.vm
    );
  };
  // VMs that move together are refused together. But one that may be running twice waits for no other.
  const refusal = [...targets.values()].find((one) => one instanceof HoldfastError);
  if (refusal !== undefined && !views.some(isTakenOver)) throw refusal;
  return targets;
}

function knowsOf({ backups, handovers }: Listing, view: VmView): boolean {
  const { origin } = copyOf(view);
  return backups.has(origin) || lastHandover(handovers, origin) !== null;
}

function usedBy(context: ManagerContext, { vm }: VmView, wanted: string | undefined): string[] {
  const used = repositoriesOf(context, vm).map(({ id }) => id);
  return [...context.settings.all('backupRepository')].flatMap(([name, { id }]) =>
    used.includes(id) && name === (wanted ?? name) ? name : [],
  );
}

/** Of several, that of the VM's last handover, unless its schedules have moved on to others. */
function narrowed(
  context: ManagerContext,
  { vm }: VmView,
  names: readonly string[],
): readonly string[] {
  const idOf = (name: string): string | undefined => namedAddress(context, name).id;
  const former = names.find((name) => idOf(name) === ownershipOf(context, vm)?.repository.id);
  if (former === undefined) return names;
  const schedules = readSchedules(context, [vm]).filter(({ schedule }) => !schedule.paused);
  const current = names.filter((name) =>
    schedules.some(
      ({ schedule }) => schedule.repositoryId === idOf(name) || schedule.copyTo === name,
    ),
  );
  const hasMoved = current.length > 0 && !current.includes(former) && !successorOf(context, vm);
  return hasMoved ? current : [former];
}

function settingsOf(
  context: ManagerContext,
  view: VmView,
  wanted: Partial<StandbySettings>,
  candidates: readonly string[],
): StandbySettings {
  const { vm, name, spec } = view;
  assertAccessible(view);
  if (spec.standby !== undefined) {
    const [used, asked] = [spec.standby.repository, wanted.repository ?? spec.standby.repository];
    const isOwn = spec.standby.demotion !== undefined && successorOf(context, vm) === null;
    const isStillOwn = isOwn && (spec.standby.at?.vm ?? vm) === vm;
    if (!isStillOwn || namedAddress(context, used).id === namedAddress(context, asked).id)
      return spec.standby;
    throw new HoldfastError(
      'conflict',
      `VM ${name} was demoted through ${used}, and not ${asked}`,
      {
        hint: `Call that off with \`holdfast standby promote ${name} --no-start\`, and run this command again.`,
      },
    );
  }
  const [repository, ...others] = narrowed(context, view, candidates);
  if (repository === undefined) {
    const text = `VM ${name} has no backup in ${wanted.repository ?? 'a named repository'}, so no standby follows it`;
    throw new HoldfastError('bad-request', text, {
      hint: 'If another cluster has promoted it, back it up there first. Otherwise back it up here, and run `holdfast standby add` in the other cluster.',
    });
  }
  if (others.length === 0)
    return { ...standbyDefaults, ...ownershipOf(context, vm)?.settings, ...wanted, repository };
  const text = `VM ${name} has backups in ${[repository, ...others].join(' and ')}`;
  throw new HoldfastError('bad-request', text, {
    hint: advise`Name the repository that its standby follows, with ${option('to', '--to')}.`,
  });
}
