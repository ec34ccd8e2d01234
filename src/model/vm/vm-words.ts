// The one name and the one colour of each state of a VM, for the CLI and the web UI. A VM that is out of service, or that
// no failover could save, is `danger`. One that only lacks a copy is `warning`.

import { roundSize } from '../quantities.ts';
import type { Redundancy } from '../redundancy.ts';
import { counted } from '../text/counted.ts';
import { type Restore, restoredPercent } from '../text/live-restore-text.ts';
import { protectionWords } from '../text/state-words.ts';
import type { Survival } from './survival.ts';
import type { PowerState, VmSpec } from './vm.ts';

/** From the best to the worst. */
export const tones = ['good', 'neutral', 'info', 'warning', 'danger'] as const;
export type VmWord = readonly [text: string, tone: (typeof tones)[number]];

/** The part of the API's reply that decides. An older daemon leaves some of it out. */
interface Vm {
  readonly power: PowerState;
  readonly trouble?: 'down' | 'hung' | 'stuck';
  readonly faults?: readonly { readonly kind: string }[];
  readonly runsOn?: string;
  readonly protection: {
    readonly status: string;
    readonly reason?: string;
    readonly error?: string;
    readonly isOff?: true;
  };
  readonly accessible: boolean;
  readonly outOfSight?: true;
  readonly redundancy?: Pick<Redundancy, 'state'>;
  readonly survival?: Survival;
  readonly liveRestore?: Restore & { readonly state: string };
  readonly service?: { readonly state: string };
  readonly spec: {
    readonly protected: boolean;
    readonly template?: true;
    readonly standby?: object;
  };
  readonly importing?: 'copying' | 'interrupted' | 'discarded';
  readonly migration?: object;
  readonly suspended?: object;
  readonly unreadable?: readonly object[];
  readonly backups?: {
    readonly lastGoodAt: number | null;
    readonly failure?: { readonly error: string | null };
  };
}

export const powerWords: Readonly<Record<PowerState, VmWord>> = {
  running: ['running', 'good'],
  off: ['powered off', 'neutral'],
  starting: ['starting', 'info'],
  stopping: ['stopping', 'info'],
  paused: ['paused', 'danger'],
  unknown: ['unknown', 'warning'],
};

/** Whether it has no guest, although nobody has powered it off. */
export function isDown({ trouble, power, protection }: Vm): boolean {
  return trouble === 'down' || (power === 'off' && protection.status === 'protected');
}

/** What the VM is doing. */
export function stateWord(vm: Vm): VmWord {
  const { power, protection, spec } = vm;
  if (vm.importing === 'copying') return ['importing', 'info'];
  if (vm.importing === 'interrupted') return ['half imported', 'warning'];
  if (spec.standby) return ['standby', 'neutral'];
  if (spec.template) return ['template', 'neutral'];
  if (protection.error !== undefined) return ['error', 'danger'];
  if (isDown(vm)) return ['down', 'danger'];
  if (vm.trouble === 'hung' || vm.trouble === 'stuck') return [vm.trouble, 'danger'];
  if (vm.faults?.some(({ kind }) => kind === 'out-of-space')) return ['out of space', 'danger'];
  if (vm.service?.state === 'failing') return ['service failing', 'danger'];
  if (vm.migration !== undefined) return ['migrating', 'info'];
  if (power === 'unknown' && vm.runsOn !== undefined) return ['other partition', 'info'];
  if (power !== 'off') return powerWords[power];
  // It may be running in another partition.
  if (protection.status === 'unknown') return powerWords.unknown;
  return vm.suspended ? ['suspended', 'neutral'] : powerWords.off;
}

/** How safe the VM is: the gravest of what HA and its storage have to say. */
export function safetyWord(vm: Vm): VmWord {
  const { protection, spec } = vm;
  const storage = vm.redundancy?.state;
  const cause = vm.survival?.cause;
  if (vm.outOfSight) return ['unknown from here', 'info'];
  if (!vm.accessible) return ['inaccessible', 'danger'];
  if (vm.unreadable !== undefined) return ['damaged', 'danger'];
  if (protection.error !== undefined) return ['HA gave up', 'danger'];
  if (isDown(vm) && protection.status === 'protected') return ['awaits restart', 'danger'];
  if (isDown(vm) && !spec.protected) return ['unprotected', 'neutral'];
  const lacksDisk = vm.faults?.some(({ kind }) => kind === 'path-unshared' || kind === 'path-lost');
  if (cause === 'no-host' || (lacksDisk && spec.protected)) return ['no failover', 'danger'];
  if (cause === 'disarmed') return ['HA disarmed', 'warning'];
  if (cause === 'fence') return ['manual failover', 'warning'];
  if (cause === 'contested') return ['may lack room', 'warning'];
  if (storage === 'degraded') return ['degraded', 'warning'];
  const neverRuns = spec.template === true || spec.standby !== undefined;
  // Without HA, a single copy is a choice.
  if (storage === 'none' && (spec.protected || neverRuns)) return ['not redundant', 'warning'];
  if (neverRuns) return ['redundant', 'good'];
  if (protection.status === 'unprotected') return [protectionWords(protection), 'neutral'];
  if (protection.status === 'pending' || cause === 'pending') return ['HA pending', 'info'];
  const isKnown = protection.status === 'protected' && vm.survival?.survives !== null;
  return isKnown ? ['protected', 'good'] : ['HA unknown', 'warning'];
}

/** The answer to "would it survive a host failure now?". A no has the colour of the VM's safety. */
export function survivalWord(vm: Vm, { survives, cause }: Survival): VmWord {
  if (survives === null) return [cause === 'contested' ? 'maybe' : 'unknown', 'warning'];
  if (survives) return ['yes', 'good'];
  const [, tone] = safetyWord(vm);
  return ['no', tone === 'good' ? 'warning' : tone];
}

/** The state of the VM's live restore, or else what is wrong with its scheduled backups; null if there is neither. */
export function backupWord({ backups, liveRestore }: Vm): VmWord | null {
  if (liveRestore?.state === 'copying')
    return [`${restoredPercent(liveRestore)}% restored`, 'info'];
  if (liveRestore?.state === 'merging') return ['restore merging', 'info'];
  if (liveRestore) return [`restore ${liveRestore.state}`, 'danger'];
  return backups?.failure === undefined ? null : backupFailureWord(backups.failure);
}

export function backupFailureWord({ error }: { error: string | null }): VmWord {
  return error === null ? ['overdue', 'warning'] : ['failing', 'danger'];
}

/** `when` says a time as the client does. */
export function backupFailureText(
  { plan, at, error }: { plan: string; at: number; error: string | null },
  when: (at: number) => string,
): string {
  return error === null ? `${plan} was due ${when(at)}` : `${plan} failed ${when(at)}: ${error}`;
}

/** What the guest agent reports, or else the static addresses that cloud-init sets. */
export function addressesOf(vm: {
  readonly addresses?: readonly string[];
  readonly spec: { readonly cloudInit?: { readonly ip?: StaticAddresses } };
}): readonly string[] {
  if (vm.addresses?.length) return vm.addresses;
  return Object.values(vm.spec.cloudInit?.ip ?? {}).flatMap((ip) =>
    ip === 'dhcp' ? [] : [ip.address.replace(/\/.*/, '')],
  );
}

type StaticAddresses = Readonly<Record<string, 'dhcp' | { readonly address: string }>>;

/** Such as `2 vCPUs, 4 GiB of memory, 30 GiB on 2 disks`. The size of a disk at a path is not known. */
export function sizeText(
  spec: Pick<VmSpec, 'cpus' | 'memoryBytes'> & { disks: readonly object[] },
): string {
  const disks = spec.disks.filter((disk) => !('media' in disk));
  const sizes = disks.flatMap((disk) => ('sizeBytes' in disk ? Number(disk.sizeBytes) : []));
  const total = roundSize(sizes.reduce((sum, bytes) => sum + bytes, 0));
  const count = counted(disks.length, 'disk');
  const isKnown = sizes.length > 0 && sizes.length === disks.length;
  const storage = isKnown ? `${total} on ${count}` : count;
  return `${counted(spec.cpus, 'vCPU')}, ${roundSize(spec.memoryBytes)} of memory, ${storage}`;
}
