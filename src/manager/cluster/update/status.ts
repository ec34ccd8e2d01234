// Where an update stands, derived from the order and the hosts' progress in this host's settings.

import { action, advise, type Hint, option } from '../../../model/facts/action.ts';
import { hostSubject } from '../../../model/facts/subject.ts';
import { type UpdateOrder, type UpdateProgress, updateLimits } from '../../../model/ha/update.ts';
import { formatDuration } from '../../../model/quantities.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import type { HostContext } from '../../context/host.ts';

/** `current` is the first host that is not done. */
type Phase =
  | { state: 'running' | 'pausing' | 'paused' | 'cancelling'; current: string; problem: null }
  | { state: 'failed' | 'cancelled'; current: string; problem: string }
  | { state: 'cancelled'; current: string; problem: null }
  | { state: 'done'; current: null; problem: null };

export type UpdateStatus = Readonly<Phase> & {
  readonly order: UpdateOrder;
  /** Without hosts that were removed since. */
  readonly hosts: readonly string[];
};

/** What the current host does. */
type Turn =
  { readonly is: 'idle' | 'working' } | { readonly is: 'stuck'; readonly problem: string };

/** The state of an update, by the user's order and the turn of the current host. */
const states = {
  running: { idle: 'running', working: 'running', stuck: 'failed' },
  paused: { idle: 'paused', working: 'pausing', stuck: 'failed' },
  cancelled: { idle: 'cancelled', working: 'cancelling', stuck: 'cancelled' },
} as const;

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
export function updateStatusOf(context: HostContext): UpdateStatus | null {
  const order = context.settings.get('update');
  if (order === null) return null;
  const hosts = order.hosts.filter((it) => context.installationOf(it) === order.installations[it]);
  const current = hosts.find((host) => progressOf(context, order, host)?.step !== 'done') ?? null;
  if (current === null) return { order, hosts, current, state: 'done', problem: null };
  const turn = turnOf(context, order, hosts, current);
  return turn.is === 'stuck'
    ? { order, hosts, current, state: states[order.state].stuck, problem: turn.problem }
    : { order, hosts, current, state: states[order.state][turn.is], problem: null };
}

function turnOf(context: HostContext, order: UpdateOrder, hosts: string[], host: string): Turn {
  const progress = progressOf(context, order, host);
  if (progress?.attempt === order.attempt && progress.problem !== null)
    return { is: 'stuck', problem: progress.problem };
  const is = progress?.problem === null && progress.step !== 'pending' ? 'working' : 'idle';
  if (is === 'idle' && order.state !== 'running') return { is };
  // The progress of a removed host is gone, and it may have been removed because its update had failed.
  const before = order.hosts[order.hosts.indexOf(host) - 1];
  if (progress === null && before !== undefined && !hosts.includes(before))
    return { is: 'stuck', problem: `${before} was removed` };
  const problem = absenceOf(context, host);
  return problem === null ? { is } : { is: 'stuck', problem };
}

/** A host that is away cannot report its failure. */
export function absenceOf({ ha, clock, upSinceMs }: HostContext, host: string): string | null {
  const silentForMs = ha.hosts().find((it) => it.host === host)?.silentForMs;
  const isLate = (silentForMs ?? clock.now() - upSinceMs()) >= updateLimits.awayMs;
  return isLate ? `${host} has been away for over ${formatDuration(updateLimits.awayMs)}` : null;
}

/** Whether the host is still in the maintenance in which an update has left it after a failure. */
export function isLeftInMaintenance({ settings }: HostContext, host: string): boolean {
  const last = settings.get('updateProgress', host);
  if (last === null || last.problem === null || !last.isTouched) return false;
  return (
    last.ownsMaintenance && (settings.get('maintenance', host)?.since ?? Infinity) <= last.since
  );
}

/** Null if there is nothing to do. */
export function nextStepOf(context: HostContext, status: UpdateStatus): Hint | null {
  const { state, current, order } = status;
  if (state === 'done' || state === 'cancelled') {
    const left = context.members().filter((host) => isLeftInMaintenance(context, host));
    const texts = left.map(
      (it) =>
        advise`When ${it} is well, run ${action('PUT /v1/hosts/:host/maintenance', { host: it, body: { on: false } })}.`,
    );
    return texts.length === 0 ? null : texts.reduce((all, one) => advise`${all} ${one}`);
  }
  const resume = action('POST /v1/cluster/update/resume');
  if (state === 'paused') return advise`Go on with ${resume}.`;
  const progress = progressOf(context, order, current);
  if (state === 'failed') {
    const log =
      progress?.step === 'installing'
        ? advise`Read ${action('GET /v1/hosts/:host/update-log', { host: current })}. `
        : '';
    const lock =
      progress?.step === 'rebooting' && progress.problem === null
        ? `If ${current} is encrypted, its TPM may have refused to unlock it: see "Encryption at rest" in the manual. `
        : '';
    return advise`${log}${lock}Remove the cause and run ${resume}, which can also leave a host out (${option('skip', '--skip')}). ${action('POST /v1/cluster/update/cancel')} gives up.`;
  }
  return null;
}

export function updateWarnings(context: HostContext): Warning[] {
  const status = updateStatusOf(context);
  if (status?.state !== 'failed' && status?.state !== 'paused') return [];
  const { current, problem } = status;
  const text =
    problem === null
      ? `The cluster update is paused before ${current}`
      : `The cluster update has failed: ${problem}`;
  return [
    warning(
      'update-stopped',
      text,
      nextStepOf(context, status) ?? '',
      ...(current ? [hostSubject(current)] : []),
    ),
  ];
}
