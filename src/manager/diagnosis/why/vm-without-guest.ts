// Explains a VM that no host of this partition lists: HA is to restart it, or it is off, or its state is unknown.

import { byCommand, byHand, run } from '../../../model/facts/advice.ts';
import { anyVm } from '../../../model/facts/subject.ts';
import type { HostId } from '../../../model/ids.ts';
import type { VmReason } from '../../../model/monitoring/explanation.ts';
import { savedMemoryOf } from '../../../model/snapshots/saved-memory.ts';
import { roughDuration } from '../../../model/text/rough-duration.ts';
import { sentence } from '../../../model/text/sentence.ts';
import { graceEndText } from '../../../model/text/silent-daemon-text.ts';
import type { Advice, Finding } from '../../../schema/monitoring/why.ts';
import { noMasterWarning } from '../warnings/hosts.ts';
import { errorWarning, readLogs } from '../warnings/vms.ts';
import { cephObstacle } from './ceph-obstacles.ts';
import { finding, findingOf, inspectHosts, named, type Obstacle } from './finding.ts';
import { pathObstacle } from './path-obstacle.ts';
import type { Failover, VmFacts } from './vm-facts.ts';
import { about, hostObstacle, shutdownObstacle, storageObstacle } from './vm-obstacles.ts';
import type { Verdict } from './vm-with-guest.ts';
import { writerObstacle } from './writer-obstacle.ts';

export function guestlessVerdict(facts: VmFacts): Verdict & { readonly wouldStartOn?: HostId } {
  const { view, info, servedBy, leaseLeftMs, survey } = facts;
  const { holder } = view.lock;
  const { protection } = info;
  const hasRecord = facts.objects.some((it) => it.kind === 'namespace' && it.accessible.accessible);
  if (!hasRecord) return withoutRecord(facts);
  const isHeld = holder !== null && leaseLeftMs !== 0;
  if (isHeld && facts.graceLeftMs !== null)
    return { state: 'waiting', main: awaitingDaemon(facts, holder, facts.graceLeftMs) };
  if (isHeld && servedBy !== null && facts.isExported) {
    const main = finding('disk-served', `VM ${view.name} is off and cannot start: ${servedBy}`, {
      next: 'It stays locked until that command ends.',
      hosts: [holder],
      actions: [byHand(`Disconnect the client, and end \`holdfast disk serve\` on ${holder}`)],
    });
    return { state: 'off', main };
  }
  const isForGuest = isHeld && view.lock.use === undefined;
  if (isForGuest && !survey.own.ha.includes(holder) && survey.own.storage.includes(holder)) {
    const text = `VM ${view.name} probably runs on ${holder}, which is in another partition of the HA network`;
    const main = finding('other-partition', text, {
      next: `No other host starts it while ${holder} renews its lease.`,
      hosts: [holder],
      actions: [
        run(`Ask on ${holder}`, 'GET /v1/vms/:vm/why', { vm: facts.ref }),
        ...inspectHosts([holder]),
      ],
    });
    return { state: 'unknown', main };
  }
  if (protection.status !== 'protected') return off(facts, isHeld ? holder : null);
  if (protection.error !== undefined)
    return { state: 'error', main: error(facts, protection.error) };
  const main = awaitingRestart(facts);
  const { failure = null, downForMs = null } = facts.failover ?? {};
  // A guest that was shut down has not failed, and one whose lease is live may not have.
  const isFailure =
    failure !== null &&
    silentHolder(facts) === null &&
    !['cluster-shutdown', 'lock'].includes(main.reason);
  const details = [
    ...(isFailure ? [sentence(`It began with this: ${failure}`)] : []),
    ...main.details,
  ];
  const since = main.since ?? (downForMs === null ? null : facts.at - downForMs);
  return { state: 'waiting', main: { ...main, details, since } };
}

/** The holder of the lock, unless it took the lock only to work on the disks, as for a backup. */
const guestHost = ({ lock }: VmFacts['view']): HostId | null =>
  lock.use === undefined ? lock.holder : null;

/** The host that ran the VM, if it is silent and this side has no majority to call it down. */
function silentHolder({ view, survey, lacksMajority }: VmFacts): HostId | null {
  const holder = guestHost(view);
  if (!lacksMajority || holder === null) return null;
  return survey.members.includes(holder) && !survey.own.ha.includes(holder) ? holder : null;
}

function downOrPaused({ view, ref, survey, start }: VmFacts, host: HostId): Verdict {
  const text = `VM ${view.name} is down or paused: its host ${host} is down, or cut off from ${survey.own.by}`;
  const startHere = run('Or boot it anew on this side', 'POST /v1/vms/:vm/start', { vm: ref });
  const main = finding('host-silent', text, {
    next: `HA does not restart it. If ${host} is only cut off, a paused guest resumes when the network is repaired.`,
    hosts: [host],
    actions: [...inspectHosts([host]), ...(start === null || start.isRefused ? [] : [startHere])],
  });
  return { state: 'unknown', main };
}

function blocked(
  lead: string,
  obstacle: Obstacle,
  more: Partial<Finding<VmReason>>,
): Finding<VmReason> {
  const fields = { ...about(obstacle), obstacle: obstacle.cause, ...more };
  return finding(obstacle.reason, `${lead}: ${obstacle.cause}`, fields);
}

/** Without a majority of its voters, this host cannot know what the hosts behind the gap do. */
function withoutRecord(facts: VmFacts): Verdict {
  const { view, failover, survey, at } = facts;
  const obstacle: Obstacle = storageObstacle(facts) ?? {
    reason: 'storage',
    awaited: 'storage',
    cause: 'its configuration cannot be read',
    actions: [],
  };
  const unseen = survey.members.filter((host) => !survey.own.ha.includes(host));
  const holder = guestHost(view);
  const last = holder === null ? 'It was last known to be off.' : `It last ran on ${holder}.`;
  const doubt = `If ${named(unseen)} ${unseen.length === 1 ? 'is' : 'are'} only cut off, it may be running there.`;
  const lead =
    unseen.length === 0
      ? `VM ${view.name} is not running, and cannot start`
      : `VM ${view.name} is down, or runs out of sight of ${survey.own.by}`;
  const main = blocked(lead, obstacle, {
    details: [last, ...(unseen.length === 0 ? [] : [doubt]), ...(obstacle.details ?? [])],
    since: failover?.downForMs == null ? null : at - failover.downForMs,
    next: facts.hasLostVotes
      ? 'It never starts by itself. A recovery copies it into a new VM.'
      : failover === null
        ? 'Its state is known again when most of the hosts that store it answer.'
        : 'When its storage can be read again, HA restarts it unless it runs already.',
  });
  const known = failover === null ? 'off' : 'waiting';
  return { state: unseen.length === 0 ? known : 'unknown', main };
}

function error(facts: VmFacts, text: string): Finding<VmReason> {
  const { ref, survey } = facts;
  const times = survey.all.flatMap(({ events }) => events['failover.abandoned'] ?? []);
  const since = times.length === 0 ? null : Math.max(...times);
  const warning = errorWarning(ref, text, pathObstacle(facts)?.actions);
  return { ...findingOf('restart-limit', warning), since };
}

function awaitingRestart(facts: VmFacts): Finding<VmReason> {
  const { view, ref, failover, survey, disarmed } = facts;
  const down = `VM ${view.name} is down${silentHolder(facts) === null ? '' : ' or paused'}`;
  const because = facts.info.trouble === 'down' ? ` because ${view.lock.holder} failed,` : '';
  const giveUp = run('Give up its restart', 'POST /v1/vms/:vm/stop', { vm: ref });
  const startNow = (text: string) =>
    facts.start === null ? [] : [run(text, 'POST /v1/vms/:vm/start', { vm: ref })];
  const waitsFor = (obstacle: Obstacle, since: number | null = null) =>
    blocked(`${down}${because} and waits for ${obstacle.awaited}`, obstacle, {
      since,
      next: 'HA restarts it as soon as that changes.',
      actions: [...obstacle.actions, giveUp],
    });
  const shutdown = shutdownObstacle(facts);
  if (shutdown !== null) return waitsFor(shutdown, facts.shutdown?.since ?? null);
  const wait = failover?.wait ?? null;
  if (wait?.reason === 'disarmed' || (disarmed !== null && failover === null)) {
    const until = disarmed?.until ?? null;
    const expiry = until === null ? '' : `, at the latest in ${roughDuration(until - facts.at)}`;
    const obstacle = 'HA does not restart it because HA is disarmed';
    return finding('disarmed', `${down}, and ${obstacle}`, {
      obstacle,
      next: `HA restarts it when it is armed${expiry}.`,
      actions: [run('Arm HA', 'POST /v1/ha/arm'), ...startNow('Start only this VM'), giveUp],
    });
  }
  const storage = storageObstacle(facts) ?? cephObstacle(facts);
  if (storage !== null) return waitsFor(storage);
  if (survey.own.master === null) {
    const text = `${down} and waits for the election of an HA master`;
    return { ...findingOf('no-master', noMasterWarning(survey.own.by)), text: sentence(text) };
  }
  if (failover === null || wait === null) {
    const target = failover?.target ?? null;
    const text = `${down}, and HA is restarting it${target === null ? '' : ` on ${target}`}`;
    return finding('restarting', text, {
      next: 'It runs again within seconds, or this answer names an obstacle.',
      hosts: target === null ? [] : [target],
    });
  }
  const lackedPath = pathObstacle(facts);
  switch (wait.reason) {
    case 'capacity':
      return waitsFor(hostObstacle(facts, wait.text));
    case 'storage': {
      // No proof would help a VM whose disk no host has, and HA uses no fence agent for it.
      const writer = lackedPath ?? writerObstacle(facts);
      if (writer !== null) return waitsFor(writer);
      const ceph = "Check Ceph's monitors, and that the storage's key may use `osd blocklist`";
      const actions = [
        ...(facts.need.requires?.images === undefined ? [] : [byHand(ceph)]),
        run('See which hosts lack the storage network', 'GET /v1/hosts'),
      ];
      return waitsFor({ reason: 'storage', awaited: 'storage', cause: wait.text, actions });
    }
    case 'lock':
      return awaitingLock(facts, wait.text);
    case 'dependency':
      return awaitingDependency(facts, failover, wait.text, startNow('Start it without waiting'));
    case 'retry':
      return finding('retry', `${down} and waits for HA's next attempt: ${wait.text}`, {
        obstacle: wait.text,
        details: failedStarts(failover),
        next: `HA tries again ${soon(failover.waitEndsInMs)}.`,
        actions: [
          ...(lackedPath?.actions ?? readLogs(ref)),
          ...startNow('Remove the cause, and try at once'),
          giveUp,
        ],
      });
  }
}

function failedStarts({ failedAttempts: count }: Failover): string[] {
  return count === 0 ? [] : [`${count} ${count === 1 ? 'attempt has' : 'attempts have'} failed.`];
}

function awaitingDaemon({ view, info }: VmFacts, host: HostId, leftMs: number): Finding<VmReason> {
  const text = `VM ${view.name} is paused and waits for the daemon of ${host}, which has stopped answering`;
  const then =
    info.protection.status === 'protected'
      ? 'HA restarts the VM on another host'
      : 'the VM can be started on another host';
  return finding('daemon-silent', text, {
    details: [`The keeper of ${host} reports that the host is up and the guest is intact.`],
    next: `The guest goes on when the daemon is back. Otherwise ${graceEndText({ leftMs })}, and ${then}.`,
    hosts: [host],
    actions: [byHand(`Start the daemon of ${host}, if nothing else restarts it`)],
  });
}

function awaitingLock({ view, leaseLeftMs }: VmFacts, text: string): Finding<VmReason> {
  const hosts = view.lock.holder === null ? [] : [view.lock.holder];
  const lead = `VM ${view.name} waits until it is certain that ${hosts[0] ?? 'its last host'} no longer runs it`;
  return finding('lock', lead, {
    details: [
      sentence(`It waits for its lock: ${text}`),
      'Its guest may run until the lease expires, so no other host may start it earlier.',
    ],
    next: `Unless it is renewed, the lease expires ${soon(leaseLeftMs)}. Then HA restarts the VM.`,
    hosts,
    actions: inspectHosts(hosts),
  });
}

function awaitingDependency(
  { view, bound, hosts }: VmFacts,
  { waitEndsInMs }: Failover,
  text: string,
  startNow: readonly Advice[],
): Finding<VmReason> {
  const running = hosts.flatMap((it) => it.running).filter(({ state }) => state === 'running');
  const after = bound.filter(({ name }) => view.spec.after?.includes(name));
  const down = after.filter(({ id }) => !running.some(({ vm }) => vm === id));
  // If all of them run, one is not ready yet.
  const vms = (down.length > 0 ? down : after).map(({ name }) => name);
  const limit = waitEndsInMs === null ? '' : `, or without it in ${roughDuration(waitEndsInMs)}`;
  return finding('dependency', `VM ${view.name} is down and waits for another VM: ${text}`, {
    obstacle: text,
    next: `HA restarts it when that VM is ready${limit}.`,
    vms,
    subjects: bound,
    actions: [
      ...vms.map((name) => run(`See what holds up ${name}`, 'GET /v1/vms/:vm/why', { vm: name })),
      ...startNow,
    ],
  });
}

/** `holder`: the host whose lease has not expired. */
function off(facts: VmFacts, holder: HostId | null): Verdict & { readonly wouldStartOn?: HostId } {
  const { view, ref, start, leaseLeftMs, survey } = facts;
  if (view.spec.standby !== undefined) {
    const main = finding('off', `VM ${view.name} is a standby VM`, {
      next: 'It follows the backups of its original, and runs only after a promotion.',
      actions: [run('Show its recovery points', 'GET /v1/standbys/:vm', { vm: ref })],
    });
    return { state: 'off', main };
  }
  if (view.spec.template === true) {
    const main = finding('off', `VM ${view.name} is a template`, {
      next: 'It cannot be started.',
      actions: [
        byCommand('Make a VM from it', `vm clone ${ref} NAME`),
        run('Unmark it', 'PATCH /v1/vms/:vm', { vm: ref, body: { template: false } }),
      ],
    });
    return { state: 'off', main };
  }
  if (holder !== null && view.lock.use === 'serve') {
    const work = survey.own.ha.includes(holder)
      ? (facts.servedBy ?? `${holder} is working on it`)
      : `${holder}, which does not answer, still holds its lock for work on its disks`;
    const main = finding('off', `VM ${view.name} is off, and ${work}`, {
      next: 'It stays off until it is started.',
      hosts: [holder],
      actions: [run('See the work', 'GET /v1/tasks')],
    });
    return { state: 'off', main };
  }
  if (holder !== null) {
    const text = `VM ${view.name} is locked by ${holder}, which does not report a guest`;
    const main = finding('lock', text, {
      next: `Unless it is renewed, the lease expires ${soon(leaseLeftMs)}. HA does not restart the VM.`,
      hosts: [holder],
      actions: inspectHosts([holder]),
    });
    return { state: 'unknown', main };
  }
  const silent = silentHolder(facts);
  if (silent !== null) return downOrPaused(facts, silent);
  const failed = facts.hosts.find((it) => it.host === guestHost(view) && it.host !== survey.own.by);
  const hasFailed = failed !== undefined && !survey.own.ha.includes(failed.host);
  const lead = hasFailed
    ? `VM ${view.name} is down, because ${failed.host} has failed and the VM was not protected`
    : `VM ${view.name} is ${savedMemoryOf(view.spec) === null ? 'powered off' : 'suspended'}`;
  const failedAt = failed?.silentForMs == null ? null : facts.at - failed.silentForMs;
  const common = {
    since: hasFailed ? failedAt : poweredOffAt(facts),
    next: 'It stays off until it is started.',
  };
  const obstacle =
    shutdownObstacle(facts) ??
    storageObstacle(facts) ??
    cephObstacle(facts) ??
    writerObstacle(facts) ??
    pathObstacle(facts) ??
    reserveObstacle(facts);
  if (obstacle !== null || start === null) {
    const what = obstacle ?? hostObstacle(facts, null);
    return { state: 'off', main: blocked(`${lead}, and a start would fail`, what, common) };
  }
  const text = `${lead}; a start would place it on ${start.host}`;
  const main = finding(hasFailed ? 'host-failed' : 'off', text, {
    ...common,
    details: start.breach === null ? [] : [sentence(`The start would break ${start.breach}`)],
    subjects: start.breach === null ? [] : [anyVm],
    hosts: hasFailed ? [failed.host] : [],
    actions: [run('Start it', 'POST /v1/vms/:vm/start', { vm: ref })],
  });
  return { state: 'off', main, wouldStartOn: start.host };
}

function reserveObstacle({ start }: VmFacts): Obstacle | null {
  if (start?.isRefused !== true) return null;
  return {
    reason: 'reserve',
    awaited: 'capacity',
    cause: `it would break ${start.breach}`,
    subjects: [anyVm],
    actions: [
      byHand('Stop other VMs, or add a host'),
      run('Let starts use the reserve, with a warning', 'PATCH /v1/cluster/admission', {
        body: { action: 'warn' },
      }),
    ],
  };
}

/** A host that is missing, or whose log is younger, may have run the VM later. */
function poweredOffAt({ survey: { all, members } }: VmFacts): number | null {
  const times = all.flatMap(({ events }) => events['vm.stopped'] ?? events['vm.created'] ?? []);
  if (times.length === 0 || all.length < members.length) return null;
  const at = Math.max(...times);
  const isLast = all.every(
    ({ events, eventsSince }) => eventsSince <= at && (events['vm.started'] ?? at) <= at,
  );
  return isLast ? at : null;
}

function soon(inMs: number | null): string {
  return inMs === null || inMs <= 0 ? 'shortly' : `in ${roughDuration(inMs)}`;
}
