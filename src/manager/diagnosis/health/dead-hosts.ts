// Dead hosts as causes. Hosts that fell silent together are one, since they have probably lost the same thing.

import { action, advise, type Hint } from '../../../model/facts/action.ts';
import { hostSubject, vmSubject } from '../../../model/facts/subject.ts';
import { isDown } from '../../../model/monitoring/split.ts';
import { counted } from '../../../model/text/counted.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { silentDaemonText } from '../../../model/text/silent-daemon-text.ts';
import type { HostReply, WarningReply } from '../../../schema/cluster/cluster.ts';
import type { VmFate } from '../../../schema/cluster/outage.ts';
import {
  type Cause,
  type ClusterFacts,
  exposure,
  followsFrom,
  hasCode,
  isAbout,
  maxNamed,
  type ProblemText,
  remedies,
  stoppedVms,
  vmOf,
  vmsSentence,
} from './cause.ts';

const togetherMs = 10_000;

const sinceOf = ({ outage }: HostReply): number | null => outage?.since ?? null;
const isAwaited = ({ grace }: HostReply): boolean => grace !== undefined;

/** The latest first, so that a VM which survived an earlier failure counts for the one that stopped it. */
export function deadHostCauses(now: ClusterFacts): Cause[] {
  const groups: HostReply[][] = [];
  const at = (host: HostReply) => sinceOf(host) ?? 0;
  for (const host of now.hosts.filter(isDown).sort((a, b) => at(b) - at(a))) {
    const last = groups.at(-1)?.at(-1);
    const isWith =
      last &&
      last.maintenance === host.maintenance &&
      isAwaited(last) === isAwaited(host) &&
      at(last) - at(host) < togetherMs;
    if (isWith) groups.at(-1)?.push(host);
    else groups.push([host]);
  }
  return groups.map((group) => {
    const hosts = now.hosts.filter((it) => group.includes(it));
    return {
      explains: explainedByAbsence(now, hosts),
      account: (warnings) =>
        hosts.every(isAwaited)
          ? silentDaemons(now, hosts, warnings)
          : accountOf(now, hosts, warnings),
    };
  });
}

export function explainedByAbsence(
  now: ClusterFacts,
  hosts: readonly HostReply[],
): Cause['explains'] {
  const names = hosts.map(({ name }) => name);
  const had = new Set(hosts.flatMap(({ outage }) => outage?.vms.map(({ vm }) => vm) ?? []));
  const isAlone = now.hosts.every((it) => it.name === now.answeredBy || isDown(it));
  return (one) =>
    (hasCode(one, 'host-down', 'host-maintenance') && isAbout(one, names)) ||
    (isAlone && hasCode(one, 'host-partitioned') && isAbout(one, [now.answeredBy])) ||
    followsFrom(one, names) ||
    hasCode(one, 'reserve-broken', 'no-master') ||
    (hasCode(one, 'vm-waiting') && had.has(vmOf(now, one)?.id ?? '')) ||
    (hasCode(one, 'vm-paused') &&
      vmOf(now, one)?.grace !== undefined &&
      had.has(vmOf(now, one)?.id ?? ''));
}

export function vmsOf(hosts: readonly HostReply[], fate: VmFate) {
  return hosts.flatMap(({ outage }) => outage?.vms.filter((vm) => vm.fate === fate) ?? []);
}

/** When the first of them fell silent. */
export function silentSince(hosts: readonly HostReply[]): number | null {
  const times = hosts.flatMap((host) => sinceOf(host) ?? []);
  return times.length === 0 ? null : Math.min(...times);
}

function silentDaemons(
  now: ClusterFacts,
  hosts: readonly HostReply[],
  warnings: readonly WarningReply[],
): ProblemText {
  const names = hosts.map(({ name }) => name);
  const graces = hosts.flatMap(({ grace }) => grace ?? []);
  graces.sort((a, b) => a.leftMs - b.leftMs);
  return {
    code: 'host-down',
    of: names,
    title: silentDaemonText.title(names),
    since: silentSince(hosts),
    effects: graces.slice(0, 1).map(silentDaemonText.effect),
    risk: exposure(now, warnings),
    fix: advise`${silentDaemonText.fix(names)}. ${silentDaemonText.noWait}`,
    subjects: names.map(hostSubject),
    isCritical: true,
  };
}

function accountOf(
  now: ClusterFacts,
  hosts: readonly HostReply[],
  warnings: readonly WarningReply[],
): ProblemText {
  const names = hosts.map(({ name }) => name);
  const since = silentSince(hosts);
  const leased = vmsOf(
    hosts.filter(({ outage }) => outage?.expectsRestart),
    'unknown',
  );
  const isLeased = (one: WarningReply) =>
    hasCode(one, 'vm-waiting') && leased.some(({ vm }) => vm === vmOf(now, one)?.id);
  const stopped = stoppedVms(
    now,
    warnings.filter((one) => !isLeased(one)),
  );
  const restarting = vmsOf(hosts, 'restarting').filter(({ vm }) => !now.waits.has(vm));
  const [restarted, off] = [vmsOf(hosts, 'restarted'), vmsOf(hosts, 'off')];
  const down = [
    ...stopped.effects,
    ...vmsSentence(
      leased,
      ['may be running', 'may be running'],
      ' under the lease for a planned restart',
    ),
    ...vmsSentence(restarting, ['is being restarted', 'are being restarted']),
    ...vmsSentence(
      vmsOf(hosts, 'failed'),
      ['has', 'have'],
      ' failed to start, and HA has given up',
    ),
    ...vmsSentence(off, [
      'is not protected, so it stays off',
      'are not protected, so they stay off',
    ]),
  ];
  const start =
    off[0] === undefined
      ? ''
      : advise` To run ${off[0].name} on another host: ${action('POST /v1/vms/:vm/start', { vm: off[0].name })}.`;
  const mayRunThere = names.length > 1 && warnings.some((it) => hasCode(it, 'vm-inaccessible'));
  const isPlanned = hosts.every(({ maintenance }) => maintenance === true);
  // Without a majority, the silent hosts may be saying the same about this one.
  const isCertain = 2 * now.hosts.filter(isDown).length < now.hosts.length;
  const forMs = since === null ? null : now.wallTimeMs - since;
  const risks = [exposure(now, warnings), ...(isPlanned ? [] : remedies(now, warnings))];
  const reserve = warnings.some((it) => hasCode(it, 'reserve-broken'))
    ? ['The memory that is reserved for a host failure is used up.']
    : [];
  const { length: cramped } = [...now.vms.values()].filter(
    ({ survival }) => survival?.cause === 'no-host' || survival?.cause === 'contested',
  );
  const room =
    cramped === 0 ? reserve : [`${counted(cramped, 'VM')} might find no other host to run on.`];
  const risk = [...(risks[0] === null ? [] : risks), ...room].filter((it) => it !== null);
  return {
    code: 'host-down',
    of: names,
    title: `${namesText(names)} ${names.length === 1 ? 'is' : 'are'} down${isPlanned ? ' for maintenance' : isCertain ? '' : `, or cut off from ${now.answeredBy}`}`,
    since,
    effects: [
      ...lostSites(now, hosts).map((site) => `No host of site ${site} answers.`),
      ...down,
      ...(mayRunThere
        ? ['If those hosts are only cut off, the VMs with disks there may be running.']
        : []),
      ...vmsSentence(restarted, ['was restarted on another host', 'were restarted on other hosts']),
      ...(down.length === 0 && !isAnyVmDown(now) ? ['No VM is down because of this.'] : []),
    ],
    risk: risk.length === 0 ? null : risk.join(' '),
    fix: advise`${isPlanned ? finishMaintenance(names) : bringBack(now, names, forMs, isCertain)}${stopped.step}${start}`,
    subjects: [
      ...names.map(hostSubject),
      ...[...off, ...restarted].slice(0, maxNamed).map(vmSubject),
    ],
    isCritical: down.length > 0,
  };
}

/** The sites of these hosts in which every host is down. */
function lostSites(now: ClusterFacts, hosts: readonly HostReply[]): string[] {
  const sites = new Set(hosts.flatMap(({ site }) => site ?? []));
  return [...sites].filter((site) => now.hosts.every((it) => it.site !== site || isDown(it)));
}

/** Such a VM may have run on the dead host, although its record no longer says so. */
function isAnyVmDown({ waits, warnings }: ClusterFacts): boolean {
  return (
    [...waits.values()].some(({ runsOn }) => runsOn === undefined) ||
    warnings.some((one) => hasCode(one, 'vm-error', 'vm-stuck'))
  );
}

function finishMaintenance([host]: readonly string[]): Hint {
  return advise`When the work is done, start ${host ?? ''} and end its maintenance: ${action('PUT /v1/hosts/:host/maintenance', { host, body: { on: false } })}.`;
}

export function haveOtherCa({ warnings }: ClusterFacts, names: readonly string[]): boolean {
  return warnings.some((one) => hasCode(one, 'ca-rotation') && isAbout(one, names));
}

export function enrolment(now: ClusterFacts, names: readonly string[]): Hint {
  const apart = names.filter((name) => haveOtherCa(now, [name]));
  const have = apart.length === 1 ? 'has' : 'have';
  return advise`${namesText(apart)} ${have} another CA than ${now.answeredBy}, so one side may have missed a rotation. It rejoins only when you enrol it, as the warning about the CA says.`;
}

/** A removal cannot be undone, and most hosts come back. So it is offered only once repair has given the host up. */
function bringBack(
  now: ClusterFacts,
  names: readonly string[],
  forMs: number | null,
  isCertain: boolean,
): Hint {
  const { repairDelayMs } = now;
  const [host = ''] = names;
  if (haveOtherCa(now, names))
    return advise`Start ${namesText(names)} if necessary. ${enrolment(now, names)}`;
  if (names.length > 1) {
    const shared =
      forMs === null
        ? ''
        : 'They fell silent together, so check what they share, such as power or a switch. ';
    return advise`${shared}If they are up, the network between them and the others is split: repair it. Otherwise start them.`;
  }
  const check = advise`Bring ${host} back: check its power, its network cables and its daemon. It rejoins by itself.`;
  if (!isCertain || forMs === null || forMs < repairDelayMs) return check;
  return advise`${check} If it is lost for good: ${action('DELETE /v1/hosts/:host', { host })}.`;
}
