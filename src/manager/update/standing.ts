// Where an update stands, derived from the order and the hosts' progress in this host's settings.

import {
  type UpdateOrder,
  type UpdateProgress,
  type UpdateState,
  updateLimits,
} from '../../model/ha/update.ts';
import { formatDuration } from '../../model/quantities.ts';
import type { Warning } from '../../model/warnings.ts';
import type { HostContext } from '../context/host.ts';

export interface Standing {
  readonly order: UpdateOrder;
  /** Without hosts that were removed since. */
  readonly hosts: readonly string[];
  /** The first host that is not done. */
  readonly current: string | null;
  readonly state: UpdateState;
  readonly problem: string | null;
}

/** Null before the host's turn in this update. */
export function progressOf(
  { settings }: HostContext,
  order: UpdateOrder,
  host: string,
): UpdateProgress | null {
  const progress = settings.get('updateProgress', host);
  return progress?.update === order.id ? progress : null;
}

/** Null if there never was an update. */
export function standingOf(context: HostContext): Standing | null {
  const order = context.settings.get('update');
  if (order === null) return null;
  const members = new Set<string>(context.members());
  const hosts = order.hosts.filter((host) => members.has(host));
  const current = hosts.find((host) => progressOf(context, order, host)?.step !== 'done') ?? null;
  const common = { order, hosts, current };
  if (current === null) return { ...common, state: 'done', problem: null };
  const progress = progressOf(context, order, current);
  const isAtWork = progress !== null && progress.step !== 'pending' && progress.problem === null;
  const failure = progress?.attempt === order.attempt ? progress.problem : null;
  const isAwaited = isAtWork || order.state === 'running';
  const problem = failure ?? (isAwaited ? absenceOf(context, current) : null);
  if (order.state === 'cancelled')
    return { ...common, state: isAtWork && problem === null ? 'cancelling' : 'cancelled', problem };
  if (problem !== null) return { ...common, state: 'failed', problem };
  const state = order.state === 'running' ? 'running' : isAtWork ? 'pausing' : 'paused';
  return { ...common, state, problem };
}

/** A host that is away cannot report its failure. */
function absenceOf({ ha, clock, upSinceMs }: HostContext, host: string): string | null {
  const silentForMs = ha.hosts().find((it) => it.host === host)?.silentForMs;
  const isLate = (silentForMs ?? clock.now() - upSinceMs()) >= updateLimits.awayMs;
  return isLate ? `${host} has been away for over ${formatDuration(updateLimits.awayMs)}` : null;
}

/** Null while there is nothing to do, and when all is done. */
export function nextStepOf(context: HostContext, standing: Standing): string | null {
  const { state, current, order } = standing;
  if (current === null) return null;
  const resume = 'holdfast cluster update resume';
  if (state === 'paused') return `Go on with \`${resume}\`.`;
  const progress = progressOf(context, order, current);
  if (state === 'failed') {
    const log =
      progress?.step === 'installing' ? `Read \`holdfast cluster update log ${current}\`. ` : '';
    return `${log}Remove the cause and run \`${resume}\`, which can also leave a host out (--skip). \`holdfast cluster update cancel\` gives up.`;
  }
  const isLeft =
    progress?.isTouched &&
    progress.ownsMaintenance &&
    context.settings.get('maintenance', current) !== null;
  return state === 'cancelled' && isLeft && standing.problem !== null
    ? `When ${current} is well, run \`holdfast host maintenance off ${current}\`.`
    : null;
}

export function updateWarnings(context: HostContext): Warning[] {
  const standing = standingOf(context);
  if (standing?.state !== 'failed' && standing?.state !== 'paused') return [];
  const { current, problem } = standing;
  const text =
    problem === null
      ? `The cluster update is paused before ${current}`
      : `The cluster update has failed: ${problem}`;
  return [{ code: 'update-stopped', text, fix: nextStepOf(context, standing) ?? '' }];
}
