// The task that restores a backup as a new VM.

import type { Losses } from '../../../../model/backup/losses.ts';
import { asHoldfastError, HoldfastError, isError, withHint } from '../../../../model/errors.ts';
import { action, advise, option } from '../../../../model/facts/action.ts';
import type { VmId } from '../../../../model/ids.ts';
import type { DeviceSettings } from '../../../../model/passthrough/requests.ts';
import { unknownProject } from '../../../../model/settings/projects.ts';
import type { RestoreRequestBody } from '../../../../schema/backup/backups.ts';
import type { RestoreTaskResult } from '../../../../schema/backup/results.ts';
import type { Task } from '../../../../schema/tasks.ts';
import type { RequestCheck } from '../../../../schema/vm/vm-request-check.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { assertMappingFits, assertPoolMapping } from '../../../cluster/pools/supply.ts';
import { blockedCards } from '../../../network/cards/changes.ts';
import type { Remote } from '../../../services/forward/forwarding.ts';
import { IdentityInUse } from '../../../services/identity/identity.ts';
import { addressOf, requireRepositories } from '../../../services/repositories/requests.ts';
import { warnOfNewObjects } from '../../../services/tasks/degraded-warning.ts';
import type { TaskControl } from '../../../services/tasks/registry.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { assertFitsOtherRules } from '../../../vms/definition/contradictions.ts';
import type { VmCopy } from '../../../vms/definition/copy.ts';
import { copyPlacement } from '../../../vms/definition/copy.ts';
import { checkDraft } from '../../../vms/definition/create.ts';
import {
  withoutBootImage,
  withoutCardPrivileges,
  withoutCpuPrivileges,
} from '../../../vms/projects/privileges.ts';
import { withRestoredClients } from '../../../vms/shares/restored-clients.ts';
import {
  assertIdentityChosen,
  barNotes,
  inheritanceOf,
  leftOutNotes,
  type Survey,
  survey,
  twinNotes,
  unreadNotes,
} from './inheritance.ts';
import { assertMayRestoreLive, createLiveVm, startRestoring } from './live.ts';
import { reportRestored } from './report.ts';
import { type RestoreOrder, restoreVm, withFreeIdentity } from './restore-job.ts';
import { planRestore } from './restore-plan.ts';
import { restoreSchedules, type SavedSchedules, savedSchedulesOf } from './saved-schedules.ts';

/** What a backup says is untrusted, so it must pass the API's schemas. */
export interface BackupChecks {
  readonly vmProblem: RequestCheck;
  readonly isSchedule: (settings: unknown) => boolean;
}

interface RestoreRequest extends RestoreRequestBody {
  /** The caller has a role only in the project. */
  readonly isByMember?: boolean;
}

export interface Order extends RestoreOrder {
  readonly schedules?: SavedSchedules;
  readonly isLive?: boolean;
}

export class NewVmRestores {
  readonly #context: ManagerContext;
  readonly #beginOn: Remote<[order: Order, user: string | null], Task<RestoreTaskResult>>;

  constructor(context: ManagerContext) {
    this.#context = context;
    this.#beginOn = context.forwarding.offer('beginRestore', this.beginHere.bind(this));
  }

  async restore(
    id: string,
    request: RestoreRequest,
    checks: BackupChecks,
    user: string | null,
  ): Promise<Task<RestoreTaskResult>> {
    assertPoolMapping(this.#context.settings, request.pools);
    return this.#begin(await this.order(id, request, checks), user);
  }

  /** `surveyed`: the restore is one of many, which share that. */
  async order(
    id: string,
    request: RestoreRequest,
    checks: BackupChecks,
    surveyed?: Survey,
  ): Promise<Order> {
    const context = this.#context;
    const { storage } = context;
    if (request.project && !this.#context.settings.get('project', request.project))
      throw unknownProject(request.project);
    const isLive = request.live === true;
    const at = addressOf(request);
    const detail = await requireRepositories(this.#context).read(at, id);
    await storage.caughtUp();
    assertIdentityChosen(context, request, detail.backup);
    // Backups move with their VM.
    const present = storage.vm(detail.backup.vm as VmId)?.spec;
    const project = request.project ?? present?.project;
    const plan = (wanted: RestoreRequestBody): VmCopy =>
      this.#confined(
        this.#permitted(
          withRestoredClients(
            planRestore(
              context,
              detail,
              { ...wanted, ...(project && { project }) },
              checks.vmProblem,
            ),
            present,
            isLive,
          ),
          request,
          detail.backup.vm as VmId,
        ),
        request.project,
      );
    const { backup } = detail;
    const kept = plan(request);
    if (!surveyed)
      assertMappingFits(context.settings, detail.definition as DeviceSettings, request.pools);
    const found = surveyed ?? (await survey(context, at));
    await storage.caughtUp();
    const inheritance = request.identity === 'new' ? null : inheritanceOf(context, found, backup);
    // A member of a project is not told of other repositories.
    const shown = request.project ? { sources: found.sources.slice(0, 1), unread: [] } : found;
    const leftOut = [...leftOutNotes(shown, backup), ...(surveyed ? [] : unreadNotes(shown))];
    const own = [
      ...barNotes(inheritance, kept.request.name),
      ...(surveyed ? [] : twinNotes(context, inheritance, backup)),
    ];
    // A second guest with the same static addresses must not start unasked.
    const renewed =
      request.identity === undefined && !isLive ? plan({ ...request, identity: 'new' }) : null;
    return {
      at,
      backup,
      inheritance,
      copy: {
        ...kept,
        request: { ...kept.request, ...(inheritance && { origin: inheritance.origin }) },
        notes: [...own, ...leftOut, ...kept.notes],
      },
      renewed: renewed && { ...renewed, notes: [...leftOut, ...renewed.notes] },
      // A live restore gives up damaged data only through `backup live accept`.
      salvage: request.salvage === true && !isLive,
      isLive,
      schedules: savedSchedulesOf(detail, checks.isSchedule),
    };
  }

  #permitted(copy: VmCopy, { isByMember, project = '' }: RestoreRequest, source: VmId): VmCopy {
    if (!isByMember) return copy;
    const { settings, storage } = this.#context;
    const isFiltered = Boolean(settings.get('project', project)?.filter);
    const present = storage.vm(source)?.spec;
    const plain = withoutCpuPrivileges(withoutBootImage(copy, present?.boot), present);
    return withoutCardPrivileges(plain, isFiltered);
  }

  /** Since the backup, a name in its `after` may have gone to a VM outside the project that the request names. */
  #confined(copy: VmCopy, project: string | undefined): VmCopy {
    const { after = [], ...rest } = copy.request;
    const own = after.filter((name) =>
      this.#context.storage.vmsNamed(name).every(({ spec }) => spec.project === project),
    );
    if (project === undefined || own.length === after.length) return copy;
    return {
      ...copy,
      request: { ...rest, ...(own.length > 0 && { after: own }) },
      notes: [...copy.notes, 'It starts after no VM outside its project'],
    };
  }

  /** It is forwarded like a creation. */
  #begin(order: Order, user: string | null): Promise<Task<RestoreTaskResult>> {
    return this.beginHere(order, user).catch(async (error: unknown) => {
      const host = await this.#context.forwarding.creatorAfter(error, order.copy.request);
      return this.#beginOn(host, order, user);
    });
  }

  /** Rejects as the creation would. Rules that this cluster cannot meet prevent no restore: they give a note. */
  async check(copy: VmCopy, isLive = false): Promise<string[]> {
    const { storage } = this.#context;
    const { request } = copy;
    const { name } = request;
    const named = storage.vmsNamed(name);
    const unfinished = named.find(({ lifecycle }) => lifecycle !== 'ready');
    if (unfinished !== undefined) throw lostRace(name, unfinished);
    if (named.length > 0) {
      throw new HoldfastError('name-in-use', `There is a VM named ${name} already`, {
        hint: isLive
          ? advise`Remove that VM first, or restore a second one with ${option('name', '`--as NAME --identity new`')}.`
          : advise`Give another name with ${option('name', '--as')}, or replace that VM's disks with ${option('replace', `\`--replace ${name}\``)}.`,
        subjects: [],
      });
    }
    const spec = await checkDraft(this.#context, copy).catch((cause: unknown) => {
      if (asHoldfastError(cause).details?.kind !== 'missing-bridge') throw cause;
      throw withHint(
        cause,
        advise`Create the bridge on the hosts, or give another with ${option('bridge', '--bridge')}.`,
      );
    });
    if (isLive) assertMayRestoreLive(spec);
    storage.trialPlacement()(spec, { ...request, ...copyPlacement });
    try {
      await assertFitsOtherRules(this.#context, { ...spec, vm: name as VmId });
      return [];
    } catch (error) {
      if (!isError(error, 'rule-violation')) throw error;
      return [error.message];
    }
  }

  /** If it rejects, nothing has been created. */
  async beginHere(order: Order, user: string | null): Promise<Task<RestoreTaskResult>> {
    const { storage, tasks } = this.#context;
    await storage.caughtUp();
    const notes = await withFreeIdentity(order, (copy) => this.check(copy, order.isLive));
    const { name } = order.copy.request;
    const title = `Restore backup ${order.backup.id} as VM ${name}`;
    const spec = {
      kind: 'backup.restore',
      title,
      vm: { vm: null, name, project: order.copy.request.project },
      user,
      bytesVerb: 'restored',
    };
    return tasks.begin(spec, (task) =>
      withFreeIdentity(order, (planned) => {
        const copy = { ...planned, notes: [...planned.notes, ...notes] };
        return this.#work({ ...order, copy }, task).catch(asLostRace(copy));
      }),
    );
  }

  async #work(order: Order, task: TaskControl): Promise<RestoreTaskResult> {
    const context = this.#context;
    const { at, backup, copy, schedules } = order;
    const { name } = copy.request;
    const losses: Losses[] = [];
    const notes = [...copy.notes];
    const vm = order.isLive
      ? await createLiveVm(context, order, task.control, notes)
      : await restoreVm(context, requireRepositories(context), order, task.control, (lost) =>
          losses.push(lost),
        );
    task.setVm({ vm, name });
    warnOfNewObjects(context.storage, vm, task);
    const paused = schedules ? await restoreSchedules(context, { vm, name }, schedules) : [];
    notes.push(...blockedCards(context, vm), ...paused);
    const result = { vm, name, backup: backup.id, notes };
    return order.isLive
      ? startRestoring(context, at, result)
      : reportRestored(context, { at, backup }, result, losses);
  }
}

function lostRace(name: string, other?: Pick<VmView, 'lifecycle'>): HoldfastError {
  const isRemoval = other?.lifecycle === 'removing';
  const text = isRemoval
    ? `A former VM ${name} is still being removed`
    : `Another request is already restoring or creating VM ${name}, so this one has restored nothing`;
  const hint = isRemoval
    ? advise`Try again when it is gone, or give another name with ${option('name', '--as')}.`
    : advise`Wait for that request; ${action('GET /v1/tasks')} shows its progress. For a second VM, give \`--as NAME --identity new\`.`;
  return new HoldfastError('name-in-use', text, {
    hint,
    subjects: [],
    details: { kind: 'being-created' },
  });
}

/** For `catch`. The loser meets the winner's claim to the identity, or its record. It must not go on under a new identity: of two
 * VMs with one name, the other one could then be given up after all its data has been copied. */
function asLostRace({ request: { name } }: VmCopy): (cause: unknown) => never {
  return (cause) => {
    const { details, subjects = [] } = asHoldfastError(cause);
    const isClaimed = cause instanceof IdentityInUse && subjects.some((one) => one.name === name);
    const isRecorded = details?.kind === 'being-created';
    throw isClaimed || isRecorded ? lostRace(name) : cause;
  };
}
