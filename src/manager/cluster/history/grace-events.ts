// Reports when the grace of another host's daemon begins, and how it ends. Like `host.failed`, each host reports what it
// sees, so no report depends on one host's survival.

import type { HostId } from '../../../model/ids.ts';
import { daemonGraceMs } from '../../../model/settings/settings.ts';
import { roughDuration } from '../../../model/text/rough-duration.ts';
import { graceEndText, silentDaemonText } from '../../../model/text/silent-daemon-text.ts';
import type { HostContext } from '../../context/host.ts';
import { isOnline } from '../../services/vm/views.ts';

const pollMs = 250;
/** The voters' reports can arrive after a host's failure, and can pause while a voter restarts. */
const lingerMs = 5000;
/** A grace that disappears with less time left has expired, because the last report is up to a heartbeat old. */
const expiredBelowMs = 1500;

const outcomes = {
  'daemon-back': 'its daemon is back',
  expired: 'no daemon came back in time, so its guests are given up',
  'turned-off': 'the grace was turned off, so its guests are given up',
  'planned-restart': 'the lease for its planned restart is still running, and HA waits for that',
  'keeper-silent': 'its keeper no longer reports an intact guest',
} as const;

interface OpenGrace {
  readonly sinceMs: number;
  readonly leftMs: number;
}

export function reportGraces(context: HostContext): void {
  const { ha, storage, settings, clock, jobs, events, emit } = context;
  const open = new Map<HostId, OpenGrace>();
  let watchUntilMs = 0;

  function outcomeOf(
    host: HostId,
    { sinceMs, leftMs }: OpenGrace,
    isBack: boolean,
  ): keyof typeof outcomes {
    const graceMs = daemonGraceMs(settings);
    if (isBack) return 'daemon-back';
    if (storage.expectsRestart(host)) return 'planned-restart';
    if (graceMs === 0) return 'turned-off';
    const restMs = Math.min(leftMs, graceMs - (clock.now() - sinceMs));
    return restMs < expiredBelowMs ? 'expired' : 'keeper-silent';
  }

  function run(): 'idle' | undefined {
    const graces = storage.graces();
    if (graces.size > 0 || open.size > 0) watchUntilMs = clock.now() + lingerMs;
    else return clock.now() < watchUntilMs ? undefined : 'idle';
    const online = new Set(ha.hosts().flatMap((it) => (isOnline(it) ? it.host : [])));
    for (const [host, grace] of open) {
      if (graces.has(host) && !online.has(host)) continue;
      open.delete(host);
      const outcome = outcomeOf(host, grace, online.has(host));
      const forMs = Math.round(clock.now() - grace.sinceMs);
      const text = `The grace of ${host} has ended after ${roughDuration(forMs)}: ${outcomes[outcome]}`;
      emit('host.graceEnded', text, undefined, { host, outcome, forMs });
    }
    for (const [host, grace] of graces) {
      if (online.has(host)) continue;
      const [known, { leftMs }] = [open.get(host), grace];
      open.set(host, { sinceMs: known?.sinceMs ?? clock.now(), leftMs });
      if (known !== undefined) continue;
      const text = `${silentDaemonText.title([host])}. Its guests are paused; ${graceEndText(grace)}`;
      emit('host.graceStarted', text, undefined, { host, leftMs });
    }
    return undefined;
  }

  const job = jobs.add('grace-events', { intervalMs: pollMs, run });
  events.onEvent(({ type }) => {
    if (type !== 'host.failed') return;
    watchUntilMs = clock.now() + lingerMs;
    if (job.isStopped) job.start(0);
    else job.wake(0);
  });
}
