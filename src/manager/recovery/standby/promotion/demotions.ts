// `standby demote`: stops each VM, marks it as a standby, backs it up, and releases it in the repository. Each step can be
// repeated. See docs/internals/protocols/switchover.md.

import type { RepositoryAddress } from '../../../../model/backup/backup.ts';
import { type Handover, isRelease, momentOf } from '../../../../model/backup/handover.ts';
import {
  asHoldfastError,
  HoldfastError,
  isError,
  reworded,
  withHint,
} from '../../../../model/errors.ts';
import { advise } from '../../../../model/facts/action.ts';
import { assertSameDemotion } from '../../../../model/standby/demotion.ts';
import { pointOf, standbyOf } from '../../../../model/standby/standby.ts';
import { type Standby, type StandbySettings } from '../../../../model/vm/standby-mark.ts';
import { isPathDisk } from '../../../../model/vm/vm.ts';
import type { DemoteRequest, Outcomes } from '../../../../schema/standby/promotion.ts';
import type { Task } from '../../../../schema/tasks.ts';
import type { SpecEditor, VmView } from '../../../../storage/api/storage.ts';
import {
  changeOwnership,
  copyOf,
  isUnfinishedForce,
  knownHandover,
  namedAddress,
  newEntry,
  noteSeen,
  type Ownership,
  ownershipOf,
  successorOf,
  takeoverText,
} from '../../../services/records/ownership.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import { repositoryNamed } from '../../../services/repositories/resolving.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { endStaleLock } from '../../../vms/definition/template-mark.ts';
import { Group, type Report, titleOf } from '../../../vms/group/group.ts';
import type { RunBackup } from '../../backup/order.ts';
import { demotionTargets } from './demotion-targets.ts';
import type { TakeoverWatch } from './takeover-watch.ts';

interface Parts {
  readonly watch: TakeoverWatch;
  readonly runBackup: RunBackup;
}

export class Demotions {
  readonly #context: ManagerContext;
  readonly #parts: Parts;

  constructor(context: ManagerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  async start(request: DemoteRequest, user: string | null): Promise<Task<Outcomes>> {
    const context = this.#context;
    const targets = await demotionTargets(context, request);
    const views = [...targets.keys()];
    const paths = [...targets.values()].flatMap((one) =>
      'repository' in one ? one.repository : [],
    );
    const spec = { kind: 'standby.demote', title: titleOf('Demote', views), user };
    return context.tasks.begin(spec, async (task) => {
      const group = new Group(context, task, views);
      // No guest is stopped for a repository that cannot take its backup.
      for (const path of new Set(paths)) {
        group.step(`Checking repository ${path}`);
        await requireRepositories(context)
          .probe({ path })
          .catch((cause: unknown) => {
            const error = asHoldfastError(cause);
            const more = 'If it is lost, back the VMs up to another one, and name that with --to.';
            throw withHint(error, error.hint === '' ? more : advise`${error} ${more}`);
          });
      }
      return group.run(async (view, report) => {
        const settings = targets.get(view) as StandbySettings | HoldfastError;
        if (settings instanceof HoldfastError) throw settings;
        await this.#demote(group, view, settings, report);
      });
    });
  }

  async #demote(
    group: Group,
    view: VmView,
    settings: StandbySettings,
    report: Report,
  ): Promise<void> {
    const context = this.#context;
    const { vm, name } = view;
    const repository = namedAddress(context, settings.repository);
    const { last, head } = await group.limited(() => this.#parts.watch.compare(view, repository));
    const known = knownHandover(context, view);
    const number = Math.max(known, last?.number ?? 0, head?.number ?? 0) + 1;
    const ownership = ownershipOf(context, vm);
    const isOwn = isOwner(view, ownership, head);
    const isReleased = last?.kind === 'released' && last.number === view.spec.standby?.demotion;
    if (isOwn) assertNoPromotionBegun(view, ownership, last);
    if (isOwn && !isReleased) assertReleasable(view, ownership, repository, known);
    // From now on, a promotion that calls the demotion off competes in this repository.
    if (isOwn && view.spec.standby === undefined)
      await changeOwnership(context, vm, (now) => now && { ...now, repository });
    let mark = view.spec.standby ?? (await this.#stopAndMark(group, view, settings, number));
    try {
      const isNew = mark.demoting !== undefined;
      if (isNew) mark = await group.limited(() => this.#backUp(group, view, mark));
      report.point = mark.at;
      if (isOwn && !isReleased) await group.limited(() => this.#release(view, mark));
      if (isOwn) await noteSeen(context, vm, mark.demotion ?? 0);
      if (isOwn) this.#parts.watch.spread(view);
      const released = 'It is released. Promote it in the other cluster, or here to call that off';
      report.notes.push(isOwn ? released : notOwnerText(successorOf(context, vm), isNew));
      if (isNew) report.notes.push(...pathNotes(view));
      if (isNew)
        context.emit('standby.demoted', `VM ${name} was demoted to a standby VM`, view, {
          backup: mark.at?.backup ?? null,
          released: isOwn,
        });
    } catch (cause) {
      const hint = `Run the command again, or call it off with \`holdfast standby promote ${name}\` in this cluster.`;
      throw reworded(cause, (why) => `The demotion of VM ${name} is not complete: ${why}`, hint);
    }
  }

  async #stopAndMark(
    group: Group,
    view: VmView,
    settings: StandbySettings,
    demotion: number,
  ): Promise<Standby> {
    const { power, storage, views, random, timings } = this.#context;
    const { vm, name } = view;
    await group.awaitDependants(view);
    group.step(`Shutting down ${name}`);
    await power.stop(vm, false).catch((error: unknown) => {
      // Taking the lock below shows whether the guest on an unreachable host has ended.
      if (!isError(error, 'not-running') && !isError(error, 'unreachable')) throw error;
    });
    await group.until(() => views.running(views.find(vm)) === null, timings.changeTimeoutMs);
    await endStaleLock(storage, vm);
    const hasOwnName = ownershipOf(this.#context, vm)?.ownName === name;
    const standby = {
      ...settings,
      ...(hasOwnName && { hasOwnName }),
      at: null,
      demotion,
      demoting: random.id(),
    };
    const mark: SpecEditor = (spec) => {
      if (spec.standby) assertSameDemotion(spec, standby);
      return { ...spec, standby };
    };
    await storage.changeSpec(vm, mark, undefined, 'operation');
    return standby;
  }

  /** Returns the mark that has the backup as its content. */
  async #backUp(group: Group, { vm, name }: VmView, seen: Standby): Promise<Standby> {
    const { storage, settings } = this.#context;
    const { repository: path, demoting: _, ...rest } = seen;
    group.step(`Making the last backup of ${name}`);
    const { id: repositoryId } = repositoryNamed(settings, path);
    const order = { vm, directory: path, repositoryId, keyFile: null, schedule: null, user: null };
    // A switchover moves the VM, so it must lose no disk.
    const { id, missingDisks } = await group.follow(
      this.#parts.runBackup({ ...order, hasAllDisks: true }),
    );
    if (missingDisks.length > 0)
      throw new HoldfastError('inaccessible', `its last backup has no ${missingDisks.join(', ')}`);
    const { backup } = await requireRepositories(this.#context).read({ path }, id);
    const standby = { ...rest, repository: path, at: pointOf(backup) };
    const mark: SpecEditor = (spec) => {
      if (spec.standby?.at?.backup === id) return spec;
      assertSameDemotion(spec, seen);
      return { ...spec, standby };
    };
    await storage.changeSpec(vm, mark, undefined, 'operation');
    return standby;
  }

  async #release(view: VmView, { demotion: number, at, repository: path }: Standby): Promise<void> {
    const context = this.#context;
    const overtaken = new HoldfastError('conflict', 'a promotion has begun meanwhile');
    if (number === undefined || at?.vm !== view.vm) throw overtaken;
    const repository = namedAddress(context, path);
    const facts = { number, kind: 'released', backup: at.backup, base: momentOf(at) } as const;
    const entry = { ...newEntry(context, copyOf(view), facts), at: at.createdAt };
    await changeOwnership(context, view.vm, (now) => {
      standbyOf(context.views.find(view.vm).spec);
      if (now !== null && now.entry.number >= number && !isRelease(now.entry)) throw overtaken;
      return { ...now, repository, entry, isUnfinished: false };
    });
    const winner = await requireRepositories(context).addHandover(repository, entry);
    if (winner.kind !== 'released' || winner.backup !== at.backup) throw overtaken;
  }
}

/** The record has been compared with the log, and so names any other copy that has taken over. */
function isOwner(view: VmView, ownership: Ownership | null, head: Handover | null): boolean {
  const { vm, origin } = copyOf(view);
  const known = ownership?.entry;
  if (head !== null && head.number > (known?.number ?? 0)) {
    if (head.kind === 'damaged' || head.vm === vm) return head.vm === vm;
  }
  return (known?.vm ?? origin) === vm;
}

/** A release is written once. If it is gone, or is in another repository, a standby may have taken it up. */
function assertReleasable(
  { name, spec: { standby } }: VmView,
  ownership: Ownership | null,
  repository: RepositoryAddress,
  known: number,
): void {
  if (standby?.demotion === undefined) return;
  const isElsewhere = ownership !== null && ownership.repository.id !== repository.id;
  if (!isElsewhere && known < standby.demotion) return;
  const text = isElsewhere
    ? `VM ${name} was demoted through repository ${ownership.repository.path}, and not ${repository.path}`
    : `Repository ${repository.path} has lost the release of VM ${name}`;
  throw new HoldfastError('conflict', text, {
    hint: `Check that it runs in neither cluster. Then run \`holdfast standby promote ${name} --force\` in the one that is to run it.`,
  });
}

function pathNotes({ spec }: VmView): string[] {
  const more = spec.snapshots?.length ? ', and the snapshots are removed' : '';
  return spec.disks
    .filter(isPathDisk)
    .map(
      ({ name, path }) =>
        `Once it follows the other copy, its ${name} is an ordinary disk and no longer ${path}${more}`,
    );
}

/** A promotion has won its number, and ended before it removed the mark. That mark can release nothing any more. */
function assertNoPromotionBegun(
  view: VmView,
  ownership: Ownership | null,
  last: Handover | null,
): void {
  const {
    name,
    spec: { standby },
  } = view;
  const hasWon = last?.kind === 'promoted' && last.number >= (standby?.demotion ?? 0);
  const isForced = ownership !== null && isUnfinishedForce(view, ownership);
  if (!standby || !(hasWon || isForced)) return;
  throw new HoldfastError(
    'conflict',
    `The promotion of VM ${name} in this cluster is not complete`,
    {
      hint: `Run \`holdfast standby promote ${name} --no-start${isForced ? ' --force' : ''}\`, and then this command again.`,
    },
  );
}

function notOwnerText(successor: Handover | null, hasBackedUp: boolean): string {
  if (!hasBackedUp) return 'It was a standby VM already';
  if (successor === null || successor.kind === 'damaged')
    return 'It was not released, because the repository does not show that it is the owner. The other cluster needs --force';
  return `It follows the other copy from now on: ${takeoverText(successor)}. This backup keeps the writes that the other copy never got`;
}
