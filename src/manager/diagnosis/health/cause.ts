// What the finders of causes share: their input, their result, and the sentences about the VMs that a cause has hit.

import { action, advise, type Hint } from '../../../model/facts/action.ts';
import { type Subject } from '../../../model/facts/subject.ts';
import { type WarningCode } from '../../../model/monitoring/warning-kinds.ts';
import { counted } from '../../../model/text/counted.ts';
import { namesText } from '../../../model/text/names-text.ts';
import type { ClusterReply, LostLinkReply, WarningReply } from '../../../schema/cluster/cluster.ts';
import type { VmOutlook } from '../../../storage/api/inventory.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { remedySentences } from '../readiness/remedies.ts';

export type Wait = ClusterReply['waiting'][number];

export interface ClusterFacts {
  readonly answeredBy: string;
  readonly hosts: ClusterReply['hosts'];
  readonly lostLinks: readonly LostLinkReply[];
  readonly preferredSite: string | null;
  readonly tolerance?: ClusterReply['tolerance'];
  readonly migrations: ClusterReply['migrations'];
  /** All warnings, including those that the status only counts. */
  readonly warnings: readonly WarningReply[];
  /** Keyed by the VM's id, as `waits` is. */
  readonly vms: ReadonlyMap<string, VmInfo>;
  readonly waits: ReadonlyMap<string, Wait>;
  /** Of the degraded VMs, by id. */
  readonly outlooks: ReadonlyMap<string, VmOutlook>;
  /** The hosts whose heartbeats have just stopped on the HA network, or are missing there. */
  readonly silentOnHa: ReadonlySet<string>;
  /** The ids of VMs that were restarted while their former guests are still paused. */
  readonly displaced: ReadonlySet<string>;
  /** The hosts on which a replica or vote of the VM is not in order. */
  readonly damagedOn: (vm: VmInfo) => readonly string[];
  readonly wallTimeMs: number;
  readonly repairDelayMs: number;
}

export interface ProblemText {
  readonly code: string;
  /** The host or device that tells this problem from others with its code. */
  readonly of?: readonly string[];
  readonly title: string;
  readonly since?: number | null;
  readonly effects?: readonly string[];
  readonly risk?: string | null;
  readonly fix: Hint;
  readonly subjects: readonly Subject[];
  /** This problem is critical even if none of its warnings is. */
  readonly isCritical?: boolean;
}

export interface Cause {
  explains(warning: WarningReply): boolean;
  /** Gets the warnings that it explains, and that no earlier cause has taken. */
  account(warnings: readonly WarningReply[]): ProblemText;
}

export const maxNamed = 5;

export const isAbout = ({ subjects = [] }: WarningReply, hosts: readonly string[]): boolean =>
  subjects[0]?.kind === 'host' && hosts.includes(subjects[0].name);

export const followsFrom = ({ causes = [] }: WarningReply, hosts: readonly string[]): boolean =>
  causes.some(({ kind, name }) => kind === 'host' && hosts.includes(name));

export const hasCode = ({ code }: WarningReply, ...codes: WarningCode[]): boolean =>
  codes.some((it) => it === code);

export function vmOf({ vms }: ClusterFacts, { subjects = [] }: WarningReply): VmInfo | undefined {
  return subjects[0]?.kind === 'vm' ? vms.get(subjects[0].id ?? '') : undefined;
}

export function vmsWith(
  now: ClusterFacts,
  warnings: readonly WarningReply[],
  code: WarningCode,
): VmInfo[] {
  return warnings.flatMap((one) => (one.code === code ? (vmOf(now, one) ?? []) : []));
}

/** `3 VMs wait: a, b, c.` `verbs` has the singular and the plural. No VM gives no sentence. */
export function vmsSentence(
  vms: readonly { readonly name: string }[],
  verbs: readonly [one: string, many: string],
  rest = '',
): string[] {
  const names = vms.map(({ name }) => name);
  if (vms.length <= 1) return names.map((name) => `VM ${name} ${verbs[0]}${rest}.`);
  return [`${counted(vms.length, 'VM')} ${verbs[1]}${rest}: ${namesText(names, maxNamed)}.`];
}

const awaited: Readonly<Record<Wait['reason'] | 'fence', string>> = {
  fence: 'for a proof that no former guest can still write',
  storage: 'for disks that are out of reach',
  capacity: 'for a host with room',
  lock: 'for a restart, which follows within seconds',
  dependency: 'for other VMs to start',
  retry: 'for another attempt to start',
  disarmed: 'until HA is armed',
};

/** The VM's lock names a host that is up beyond a lost link, and nothing says that its guest has stopped. */
export function runsBeyondLink({ hosts, waits }: ClusterFacts, vm: VmInfo): boolean {
  const isBeyond = hosts.some(({ name, isBeyondLostLink }) => name === vm.host && isBeyondLostLink);
  const isHeld = (waits.get(vm.id)?.reason ?? 'lock') === 'lock';
  return isBeyond && isHeld && vm.power === 'unknown' && vm.trouble === undefined;
}

/** The warning is about a VM that works, on a host of which this one knows too little. */
export function runsElsewhere(now: ClusterFacts, warning: WarningReply): boolean {
  const vm = vmOf(now, warning);
  if (vm && hasCode(warning, 'vm-waiting', 'vm-inaccessible') && runsBeyondLink(now, vm))
    return true;
  // HA keeps a VM that runs in another partition on its wait list, in case it fails there.
  if (hasCode(warning, 'vm-waiting')) return now.waits.get(vm?.id ?? '')?.runsOn !== undefined;
  return (
    hasCode(warning, 'vm-inaccessible') &&
    vm?.power === 'running' &&
    vm.trouble !== 'stuck' &&
    now.hosts.some(({ name, storage }) => name === vm.host && storage === 'unreachable')
  );
}

/** The VMs of these warnings that are down, paused or without their disks, and the step that helps the first of them. */
export function stoppedVms(now: ClusterFacts, all: readonly WarningReply[]) {
  const warnings = all.filter((one) => !runsElsewhere(now, one));
  const elsewhere = new Set(
    all.flatMap((one) => (runsElsewhere(now, one) && vmOf(now, one)) || []),
  );
  const down = vmsWith(now, warnings, 'vm-waiting').flatMap(({ id }) => now.waits.get(id) ?? []);
  const paused = vmsWith(now, warnings, 'vm-paused');
  const told = new Set([
    ...down.map(({ vm }) => vm),
    ...[...paused, ...elsewhere].map(({ id }) => id),
  ]);
  const lost = vmsWith(now, warnings, 'vm-inaccessible').filter(({ id }) => !told.has(id));
  const hasNoMaster = warnings.some((one) => hasCode(one, 'no-master'));
  const waitsOf = (state: 'paused' | 'down') =>
    Object.entries(awaited).flatMap(([reason, what]) =>
      vmsSentence(
        down.filter(
          (it) =>
            (it.awaitsFence ? 'fence' : it.reason) === reason &&
            (now.vms.get(it.vm)?.power === 'paused') === (state === 'paused'),
        ),
        [`is ${state} and waits`, `are ${state} and wait`],
        ` ${what}`,
      ),
    );
  const effects = [
    ...(hasNoMaster ? ['No HA master is elected, so no VM is restarted.'] : []),
    ...waitsOf('down'),
    ...waitsOf('paused'),
    ...vmsSentence(paused, ['is paused', 'are paused']),
    ...vmsSentence(lost, ['has disks', 'have disks'], ` that ${now.answeredBy} cannot reach`),
  ];
  const first = down.find(({ reason }) => reason !== 'lock') ?? paused[0] ?? lost[0];
  const step = down.some(({ reason }) => reason === 'disarmed')
    ? advise` To restart the VMs now, arm HA: ${action('POST /v1/ha/arm')}.`
    : first === undefined
      ? advise``
      : advise` ${action('GET /v1/vms/:vm/why', { vm: first.name })} says what would help ${first.name} meanwhile.`;
  return { effects, step, elsewhere: [...elsewhere] };
}

/** What the cluster does for the degraded VMs of these warnings, and when. */
export function remedies(now: ClusterFacts, warnings: readonly WarningReply[]): string[] {
  const degraded = vmsWith(now, warnings, 'vm-degraded');
  return remedySentences(degraded.flatMap(({ id }) => now.outlooks.get(id) ?? []));
}

/** What one more failure would do to the degraded VMs of these warnings; null if there are none. */
export function exposure(now: ClusterFacts, warnings: readonly WarningReply[]): string | null {
  const degraded = vmsWith(now, warnings, 'vm-degraded');
  if (degraded.length === 0) return null;
  const exposed = degraded.filter(({ redundancy }) => redundancy.tolerates === 0);
  const [only] = degraded;
  const who = degraded.length === 1 ? `VM ${only?.name} is` : `${degraded.length} VMs are`;
  if (exposed.length === 0) return `${who} degraded, but would survive one more host failure.`;
  const all = degraded.length === 1 ? 'it' : 'them';
  const which = exposed.length === degraded.length ? all : `${exposed.length} of them`;
  const lost = degraded.filter(({ id }) =>
    now.outlooks.get(id)?.exposures.some(({ cost }) => cost === 'lost'),
  ).length;
  const whose = degraded.length === 1 ? 'It' : `${lost} of them`;
  const loss = lost === 0 ? '' : ` ${whose} could lose data.`;
  return `${who} degraded, and one more host failure could stop ${which}.${loss}`;
}

/** Whether the warning is about a VM on the wait list that in fact runs on one of these hosts, out of the master's reach. */
export function waitsForVmOn(
  now: ClusterFacts,
  one: WarningReply,
  hosts: readonly string[],
): boolean {
  const runsOn = now.waits.get(vmOf(now, one)?.id ?? '')?.runsOn ?? '';
  return hasCode(one, 'vm-waiting') && hosts.includes(runsOn);
}
