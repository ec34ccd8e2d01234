// The order in which hosts are updated, what each turn would cost, and the reasons to refuse an update.

import { asHoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { awaitedVotersText } from '../../../model/ha/migration.ts';
import { allowsRestarts } from '../../../model/ha/update.ts';
import type { HostId } from '../../../model/ids.ts';
import { isDisarmed } from '../../../model/settings/settings.ts';
import { namesText } from '../../../model/text/names-text.ts';
import type { AnyNetwork } from '../../../peer/any-network.ts';
import { inSlices, type Work } from '../../../ports/slices.ts';
import type { PlannedRestart } from '../../../schema/cluster/maintenance.ts';
import type { UpdatePlan, UpdateRequest } from '../../../schema/cluster/update.ts';
import type { ObjectView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { byName } from '../../name-order.ts';
import type { Rivals } from '../../services/rivals/rivals.ts';
import type { Capacity } from '../capacity/capacity.ts';
import type { Maintenance } from '../maintenance/maintenance.ts';
import { Origins } from '../maintenance/origins.ts';
import { findBlockers, findHost, stopBlockersInSlices } from '../maintenance/stop-check.ts';
import { dependsOn } from '../maintenance/stop-impact.ts';
import { faultOf } from './health.ts';
import { requestTimeoutMs, type UpdateMessages } from './messages.ts';

export interface AbsenceContext extends HostContext {
  readonly capacity: Capacity;
  readonly maintenance: Maintenance;
  readonly rivals: Rivals;
}

export interface PlanContext extends AbsenceContext {
  readonly network: AnyNetwork<UpdateMessages>;
}

type HostPlan = UpdatePlan['hosts'][number];

const allowIt = '--allow-downtime accepts that';

export async function planUpdate(
  context: PlanContext,
  request: UpdateRequest,
): Promise<UpdatePlan> {
  await context.storage.caughtUp();
  const hosts: HostPlan[] = [];
  const refusals: string[] = [];
  const turns = turnsOf(context, request);
  const rivals = await context.rivals.refusals({ kind: 'update' });
  for (const host of turns) {
    const planned = await planHost(context, host, request);
    hosts.push(planned.plan);
    refusals.push(...planned.refusals);
  }
  // A host that is down is also the cause of most other refusals.
  const faults = hosts.flatMap(({ name }) => faultOf(context, name) ?? []);
  if (faults.length > 0) return { hosts, refusals: [...rivals, ...faults] };
  // So is one in maintenance.
  const absences = await maintenanceRefusals(context, turns);
  return { hosts, refusals: [...rivals, ...(absences.length > 0 ? absences : refusals)] };
}

/** One for each host in maintenance without which others must not stop. */
export async function maintenanceRefusals(
  context: HostContext,
  turns: readonly HostId[],
): Promise<string[]> {
  const away = context.members().filter((it) => context.settings.get('maintenance', it) !== null);
  const refusals: string[] = [];
  for (const host of away.sort()) {
    const held = await inSlices(context.clock, heldBackBy(context, host, turns));
    if (held.length === 0) continue;
    const end = action('PUT /v1/hosts/:host/maintenance', { host, body: { on: false } });
    const who = held.length === 1 ? `${held[0]}` : `${held.length} other hosts`;
    refusals.push(
      advise`${host} is in maintenance, so ${who} must not stop (end it with ${end})`.hint,
    );
  }
  return refusals;
}

function* heldBackBy(context: HostContext, away: HostId, turns: readonly HostId[]): Work<HostId[]> {
  const isThere = ({ votes, components }: ObjectView): boolean =>
    [...votes, ...components].some((it) => it.host === away);
  const vms = yield* context.storage.vmsStoredOn([away]);
  const held: HostId[] = [];
  for (const name of turns.filter((it) => it !== away)) {
    const isIgnored = (object: ObjectView) => dependsOn(object, name) || !isThere(object);
    const blockers = yield* findBlockers(context, [name], isIgnored, vms);
    if (blockers.some(({ isResyncing }) => !isResyncing)) held.push(name);
  }
  return held;
}

/** The master comes late, which saves elections, and this host last, so that its user sees the others. */
export function turnsOf(context: HostContext, { hosts }: Pick<UpdateRequest, 'hosts'>): HostId[] {
  const { self, ha } = context;
  if (hosts !== undefined) return [...new Set(hosts)].map((name) => findHost(context, name));
  const lateness = (host: HostId): number => (host === self ? 2 : Number(host === ha.master()));
  return [...context.members()].sort().sort((a, b) => lateness(a) - lateness(b));
}

async function planHost(
  context: PlanContext,
  name: HostId,
  request: UpdateRequest,
): Promise<{ plan: HostPlan; refusals: string[] }> {
  const { reboot, allowDowntime = false } = request;
  const means = await context.network
    .ask(name, 'update.means', null, requestTimeoutMs)
    .catch((error: unknown) => ({
      script: null,
      canReboot: true,
      problem: asHoldfastError(error).message,
    }));
  const absence = await planAbsence(context, name, allowDowntime);
  const refusals = [
    means.problem !== null && `${name} cannot update itself: ${means.problem}`,
    reboot === 'always' && !means.canReboot && `${name} does not run as the systemd service`,
    ...absence.refusals,
    restartRefusal(context, name, absence.plan.restarts, request),
  ].filter((text) => text !== false);
  return { plan: { name, script: means.script, ...absence.plan }, refusals };
}

/** What it costs to empty the host, and to do without it for a while. */
export async function planAbsence(
  context: AbsenceContext,
  name: HostId,
  allowDowntime: boolean,
): Promise<{ plan: Omit<HostPlan, 'name' | 'script'>; refusals: string[] }> {
  const { estimate, restarts } = await context.maintenance.status(name);
  const { vms, stuck } = await guestsOf(context, name);
  const lasting = async (isInherent: boolean): Promise<string[]> =>
    (await stopBlockersInSlices(context, [name], (it) => dependsOn(it, name) !== isInherent))
      .filter(({ isResyncing }) => isInherent || !isResyncing)
      .map(({ text }) => text);
  const [inherent, faults] = [await lasting(true), await lasting(false)];
  const more = (texts: readonly string[]): string =>
    `${texts[0]}${texts.length > 1 ? `, and ${texts.length - 1} more` : ''}`;
  const names = stuck.map((vm) => vm.name);
  const refusals = [
    faults.length > 0 && `without ${name}, ${more(faults)}`,
    !allowDowntime && inherent.length > 0 && `without ${name}, ${more(inherent)} (${allowIt})`,
    !allowDowntime && names.length > 0 && `${more(names)} cannot leave ${name} (${allowIt})`,
  ].filter((text) => text !== false);
  const migrationMs = estimate?.durationMs ?? 0;
  const blockers = [...faults, ...inherent];
  const plan = { vms, migrationMs, stuck, blockers };
  return { plan: { ...plan, ...(restarts && { restarts }) }, refusals };
}

function restartRefusal(
  { settings, clock }: PlanContext,
  host: HostId,
  restarts: readonly PlannedRestart[] | undefined,
  request: UpdateRequest,
): string | false {
  if (restarts === undefined) return false;
  const text = `${namesText(restarts.map(({ name }) => name))} can leave ${host} only by a restart`;
  if (!allowsRestarts(request)) return `${text} (--allow-restart accepts that)`;
  const isIdle = request.allowDowntime !== true && isDisarmed(settings, clock.wallTime());
  return isIdle && `${text}, and HA is disarmed`;
}

/** Each VM must have a target, and all together must fit the other hosts. One that is tied to a VM with PCI or USB devices
 * can migrate only after that has stopped, so it is not judged now. */
async function guestsOf(
  context: AbsenceContext,
  host: HostId,
): Promise<Pick<HostPlan, 'vms' | 'stuck'>> {
  const { ha, capacity } = context;
  const origins = new Origins(context);
  const rows = ha.hosts().find((it) => it.host === host)?.running ?? [];
  if (rows.length === 0) return { vms: 0, stuck: [] };
  const { failures } = await capacity.whatIf({ hosts: [host] });
  const crowded = new Map(
    failures.flatMap(({ lost }) => lost.map((it) => [it.vm, it.cause === 'memory' && it.text])),
  );
  const stuck = rows.flatMap(({ vm, name, state, migratingTo }) => {
    if (ha.migrations.awaitsVoters(vm)) return [{ name, reason: awaitedVotersText }];
    if (migratingTo !== undefined || state === 'starting' || state === 'stopping') return [];
    if (origins.isTied(vm)) return [];
    const reason = ha.migrations.refusal(vm) ?? crowded.get(vm);
    return reason ? [{ name, reason }] : [];
  });
  return { vms: rows.length, stuck: stuck.sort(byName) };
}
