// Follows the failover on the surviving hosts. Their events and the guest's HTTP service give the timeline; their APIs
// and the guests' own reports give the result.

import { createClient } from '../../api/client/client.ts';
import { waitUntil } from '../../lab/waiting.ts';
import type { EventReply, RecoveryReply } from '../../schema/cluster/cluster.ts';
import type { DemoCluster, DemoHost } from './cluster.ts';
import type { GuestReports } from './guest-reports.ts';
import type { Answer } from './poller.ts';
import type { Reporter } from './reporter.ts';
import { lostWrites, sinceKill, type VmResult } from './result.ts';
import { firstAnswerAfterRestart } from './service.ts';
import type { DemoVm, Workload } from './workload.ts';

/** How many more numbers a guest must write to count as going on: after a restart it must not only have booted. */
const numbersAfter = 3;

/** A VM as it was when the host failed. */
export interface VmBefore {
  readonly vm: DemoVm;
  readonly host: string;
  readonly reports: GuestReports;
}

export interface EventLog {
  readonly seen: readonly EventReply[];
  stop(): Promise<void>;
}

/** Follows the events of all these hosts until stopped, or until the demo ends. */
export function followEvents(
  hosts: readonly DemoHost[],
  reporter: Reporter,
  ended: AbortSignal,
): EventLog {
  const stopping = new AbortController();
  const signal = AbortSignal.any([stopping.signal, ended]);
  const seen: EventReply[] = [];
  const follow = async (host: DemoHost): Promise<void> => {
    for await (const event of createClient([host.socket]).events({ signal })) {
      seen.push(event);
      reporter.event(event);
    }
  };
  const all = Promise.allSettled(hosts.map(follow));
  return {
    seen,
    async stop() {
      stopping.abort();
      await all;
    },
  };
}

/** What the watchers of one failure share. */
export interface Failure {
  readonly cluster: DemoCluster;
  readonly workload: Workload;
  readonly victim: DemoHost;
  /** In ms since 1970. */
  readonly killedAt: number;
  readonly before: readonly VmBefore[];
  readonly events: EventLog;
  readonly reporter: Reporter;
  readonly signal: AbortSignal;
}

function waitFor(
  { workload, signal }: Failure,
  what: string,
  missing: () => Promise<string | null>,
): Promise<void> {
  return waitUntil(what, missing, { timeoutMs: workload.kind.bootTimeoutMs, signal, everyMs: 50 });
}

/** Follows the timeline to its end, and returns how long the service was down, counted from the failure. */
export async function watchTimeline(failure: Failure): Promise<number> {
  const { before, victim, workload, reporter, killedAt } = failure;
  const moved = before.filter(({ host }) => host === victim.name);
  await Promise.all(moved.map((vm) => waitForBoot(failure, vm)));
  const { name, link } = workload.first;
  const again = (): Answer | undefined =>
    firstAnswerAfterRestart(workload.services.answers(link.url));
  await waitFor(failure, `waiting for ${link.url} to respond again`, async () =>
    again() === undefined ? 'no answer' : null,
  );
  const { at, counter } = again() as Answer;
  reporter.lastMoment(at, 'service answers', `${name}: ${link.url} returns counter ${counter}.`);
  return at - killedAt;
}

async function waitForBoot(failure: Failure, { vm, reports: old }: VmBefore): Promise<void> {
  const { cluster, workload, reporter } = failure;
  let read: number | undefined;
  await waitFor(failure, `waiting for ${vm.name} to run again`, async () => {
    read = (await workload.reports(vm)).reads[old.reads.length];
    if (read !== undefined) return null;
    const info = await cluster.client.vm(vm.id);
    return info.note ?? `it is ${info.power} on ${info.host ?? 'no host'}`;
  });
  if (workload.kind.reportsOn !== 'console') return;
  const text = `${vm.name}: the guest read ${read}; the last acknowledged write was ${old.lastWrote}.`;
  reporter.moment(Date.now(), 'first guest report', text);
}

/** Waits until every guest has written some more numbers, and returns what became of each VM. */
export function collectResults(failure: Failure): Promise<VmResult[]> {
  const { before, victim } = failure;
  return Promise.all(
    before.map((vm) => (vm.host === victim.name ? restarted(failure, vm) : ranOn(failure, vm))),
  );
}

async function waitForNumber(failure: Failure, vm: DemoVm, number: number): Promise<GuestReports> {
  const { workload } = failure;
  await waitFor(failure, `waiting for ${vm.name} to keep counting`, async () => {
    const { lastWrote } = await workload.reports(vm);
    return (lastWrote ?? 0) >= number ? null : `its guest is at ${lastWrote}`;
  });
  return workload.reports(vm);
}

async function restarted(
  failure: Failure,
  { vm, host: from, reports: old }: VmBefore,
): Promise<VmResult> {
  const firstReadAfter = (await failure.workload.reports(vm)).reads[old.reads.length] ?? 0;
  const { damage } = await waitForNumber(failure, vm, firstReadAfter + numbersAfter);
  const record = await findRecord(failure, vm);
  const lastAcknowledged = old.lastWrote ?? 0;
  return {
    name: vm.name,
    from,
    to: (await failure.cluster.client.vm(vm.id)).host ?? from,
    lastAcknowledged,
    firstReadAfter,
    lost: lostWrites(lastAcknowledged, firstReadAfter, damage),
    recovery: sinceKill(record, failure.events.seen, failure.killedAt),
  };
}

/** Finds the master's record of the failover; any of the survivors may be the master. */
async function findRecord(failure: Failure, vm: DemoVm): Promise<RecoveryReply> {
  const survivors = failure.cluster.hosts.filter((host) => host !== failure.victim);
  let record: RecoveryReply | undefined;
  await waitFor(failure, `waiting for the recovery record of ${vm.name}`, async () => {
    for (const host of survivors) {
      const found = (await createClient([host.socket]).call('GET /v1/recoveries')).filter(
        (r) => r.vm === vm.id,
      );
      record = found.at(-1) ?? record;
      if (record !== undefined && record.recovery.guestReadyAtMs !== null) return null;
    }
    return record === undefined ? 'no host has a record' : 'the guest has sent no heartbeat';
  });
  return record as RecoveryReply;
}

/** A VM whose host did not fail must have kept running, without a restart. */
async function ranOn(failure: Failure, { vm, host, reports: old }: VmBefore): Promise<VmResult> {
  const lastAcknowledged = old.lastWrote ?? 0;
  const now = await waitForNumber(failure, vm, lastAcknowledged + numbersAfter);
  const restart = now.reads.at(-1);
  const again = now.reads.length > old.reads.length;
  const info = await failure.cluster.client.vm(vm.id);
  return {
    name: vm.name,
    from: host,
    to: info.host ?? host,
    lastAcknowledged,
    firstReadAfter: again ? (restart ?? null) : null,
    lost: lostWrites(again ? lastAcknowledged : 0, restart ?? 0, now.damage),
    recovery: null,
  };
}
