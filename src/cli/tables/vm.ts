// VMs as text, for `vm list` and `vm show`.

import { restartReasons } from '../../model/ha/restart.ts';
import { roundSize } from '../../model/quantities.ts';
import { protectionWithReason } from '../../model/text/state-words.ts';
import { unreadableFix, unreadableText } from '../../model/text/unreadable-text.ts';
import { type HostAffinity, separateLabels } from '../../model/vm/vm.ts';
import type { VmDetailReply, VmReply } from '../../schema/vm/vm.ts';
import type { Io } from '../shell/io.ts';
import { columns, type Pair, pairs, tableOf } from '../shell/tables.ts';
import { counted, timeText } from '../shell/texts.ts';
import { snapshotNames } from '../snapshots/snapshot-text.ts';
import { phaseText } from './migration.ts';
import { failures } from './policy.ts';
import { backupCell, backupRows } from './vm-backups.ts';
import { deviceRows, pendingLines } from './vm-devices.ts';
import { serviceCell, serviceRows } from './vm-service.ts';

export function vmTable(io: Io, vms: readonly VmReply[]): string {
  if (vms.length === 0) return 'There are no VMs. Create one with `holdfast vm create`.\n';
  const hasProjects = vms.some(({ spec }) => spec.project !== undefined);
  const hasTags = vms.some(({ spec }) => spec.tags !== undefined);
  const hasChecks = vms.some(({ spec }) => spec.checks !== undefined);
  const hasBackups = vms.some(({ backups }) => backups?.lastGoodAt);
  const table = tableOf(io, vms, (vm) => ({
    NAME: vm.name,
    ...(hasProjects && { PROJECT: vm.spec.project ?? '-' }),
    POWER: powerText(io, vm),
    HOST: vm.host ?? '-',
    READY: vm.ready ? 'yes' : 'no',
    ...(hasChecks && { SERVICE: serviceCell(io, vm) }),
    PROTECTION: protectionText(io, vm),
    MEMORY: roundSize(vm.spec.memoryBytes),
    DISKS: vm.spec.disks
      .filter((disk) => !('media' in disk))
      .map((disk) => ('path' in disk ? disk.path : roundSize(disk.sizeBytes)))
      .join(' + '),
    ADDRESSES: vm.addresses?.slice(0, 2).join(',') || '-',
    ...(hasBackups && { BACKUP: backupCell(io, vm) }),
    ...(hasTags && { TAGS: vm.spec.tags?.join(',') ?? '-' }),
    NOTE: noteText(vm),
  }));
  if (!vms.some(isHeldUp)) return table;
  return `${table}\n\`holdfast vm why NAME\` says why a VM is not running, and what you can do.\n`;
}

/** Whether the VM is not running although nobody has powered it off. */
function isHeldUp({ power, protection }: VmReply): boolean {
  if (power === 'off') return protection.status === 'protected';
  return power === 'paused' || power === 'unknown';
}

/** `memoryUse` is what the guest reports. */
export function vmText(io: Io, vm: VmDetailReply, memoryUse: string | null = null): string {
  const { spec, migration, unreadable, detached, restart } = vm;
  const overview = pairs(io, [
    ['Name', vm.name],
    ['Id', vm.id],
    ['Project', spec.project],
    ['Tags', spec.tags?.join(', ')],
    ['Description', spec.description?.trimEnd().split(/\r?\n/)],
    ['Power', powerText(io, vm)],
    ['Host', vm.host ?? '-'],
    ['Migration', migration && `to ${migration.to} (${migration.reason}): ${phaseText(migration)}`],
    ['Ready', vm.ready ? 'yes' : 'no'],
    ...serviceRows(io, vm),
    ['Protection', protectionText(io, vm)],
    ['Accessible', vm.accessible ? 'yes' : io.style('red', 'no')],
    ['Redundancy', redundancyText(vm)],
    ['Lost data', unreadable && `${io.style('red', unreadableText(unreadable))}. ${unreadableFix}`],
    ['Lock epoch', vm.epoch],
    ['CPUs', spec.cpus],
    ['Memory', roundSize(spec.memoryBytes)],
    ['Memory used', memoryUse],
    ['Boot', spec.boot],
    ...deviceRows(vm),
    ['Snapshots', snapshotNames(spec)],
    ...backupRows(io, vm),
    ['Pending', pendingLines(vm).map((line) => io.style('yellow', line))],
    ['Priority', spec.priority],
    ...rules(spec),
    ['Detached', detached.length === 0 ? null : io.style('yellow', detached.join(', '))],
    ['Error', errorOf(vm)],
    ['Note', vm.note],
    ['Restarted', restart && restartLines(restart)],
  ]);
  const objects = tableOf(io, vm.objects, (object) => ({
    OBJECT: object.kind === 'namespace' ? 'namespace' : object.name,
    SIZE: object.kind === 'namespace' ? '-' : roundSize(object.sizeBytes),
    TOLERATES: failures(object.policy),
    VOTERS: object.voters.join(' '),
    REPLICAS: object.components.map((part) => `${part.host}:${part.state}`).join(' ') || '-',
    STATE: object.accessible.accessible ? 'accessible' : io.style('red', object.accessible.text),
  }));
  const onPaths = spec.disks.flatMap((disk) =>
    'path' in disk ? [[disk.name, disk.path, disk.format]] : [],
  );
  const onCeph = spec.disks.flatMap((disk) => {
    if (!('image' in disk) || 'media' in disk) return [];
    const { name, sizeBytes, storage, image, adopted } = disk;
    return [[name, roundSize(sizeBytes), storage, adopted ? `${image} (adopted)` : image]];
  });
  return [
    overview,
    objects,
    ...(onPaths.length === 0 ? [] : [columns(io, ['DISK', 'PATH', 'FORMAT'], onPaths)]),
    ...(onCeph.length === 0 ? [] : [columns(io, ['DISK', 'SIZE', 'STORAGE', 'IMAGE'], onCeph)]),
  ].join('\n');
}

/** As `--affinity` takes them. */
export function rankedHosts({ hosts, ranks = {} }: HostAffinity): string[] {
  return hosts.map((host) => (Object.hasOwn(ranks, host) ? `${host}:${ranks[host]}` : host));
}

function rules(spec: VmDetailReply['spec']): Pair[] {
  const { after = [], readyWhen, affinity, isolationResponse, whenHung } = spec;
  const required = spec.separateRequired === true ? ' (required)' : '';
  return [
    ['Starts after', after.length === 0 ? undefined : after.join(', ')],
    ['Ready when', readyWhen === 'heard' ? 'heartbeat' : readyWhen],
    ['Anti-affinity', spec.separate && `${separateLabels(spec).join(', ')}${required}`],
    ['Together', spec.together],
    [
      affinity?.required === true ? 'Required hosts' : 'Preferred hosts',
      affinity && rankedHosts(affinity).join(', '),
    ],
    ['Failback', affinity?.failback === true ? 'yes' : undefined],
    ['Max restarts', spec.maxRestarts?.toString()],
    ['On isolation', isolationResponse],
    ['When hung', whenHung === 'leave' ? 'ignore' : whenHung],
  ];
}

function errorOf({ protection }: VmReply): string | undefined {
  return protection.status === 'protected' ? protection.error : undefined;
}

function powerText(io: Io, vm: VmReply): string {
  if (errorOf(vm) !== undefined) return io.style('red', 'error');
  if (vm.spec.template === true) return 'template';
  if (vm.spec.standby !== undefined) return 'standby';
  if (vm.power === 'off' && vm.suspended !== undefined) return 'suspended';
  if (vm.power === 'running') return io.style('green', vm.power);
  return vm.power === 'off' ? vm.power : io.style('yellow', vm.power);
}

/** The word for a VM whose objects are accessible, but not safe; else null. An older daemon reports no redundancy. */
function exposure({ redundancy }: VmReply): string | null {
  if (redundancy?.state === 'degraded') return 'degraded';
  return redundancy?.state === 'none' ? 'not redundant' : null;
}

function noteText(vm: VmReply): string {
  const word = exposure(vm);
  const pending = vm.pending?.length ? 'changes pending until its next start' : null;
  const migrating =
    vm.migration === undefined
      ? null
      : `migrating to ${vm.migration.to}: ${phaseText(vm.migration)}`;
  const notes = [
    migrating,
    vm.unreadable === undefined ? null : `damaged: ${unreadableText(vm.unreadable)}`,
    errorOf(vm) ?? vm.note ?? pending,
    word === null ? null : `${word}: ${vm.redundancy.text}`,
  ];
  return notes.filter((note) => note !== null).join('; ');
}

function redundancyText(vm: VmReply): string | null {
  const word = exposure(vm);
  if (word !== null) return `${word}: ${vm.redundancy.text}`;
  if (vm.redundancy?.state !== 'redundant') return null;
  return `survives ${counted(vm.redundancy.tolerates, 'host failure')}`;
}

function protectionText(io: Io, vm: VmReply): string {
  const { protection, note } = vm;
  if (protection.status === 'protected') {
    const word = exposure(vm);
    return word === null
      ? io.style('green', 'protected')
      : io.style('yellow', `protected, ${word}`);
  }
  const { status, reason } = protection;
  const text = reason === note ? status : protectionWithReason(protection); // the note is printed beside it
  return status === 'unprotected' ? text : io.style('yellow', text);
}

type Restart = NonNullable<VmDetailReply['restart']>;

/** A line for the reason, and one for each piece of evidence. */
function restartLines({ at, master, term, finding, evidence }: Restart): string[] {
  const reason = restartReasons[finding] ?? finding;
  return [`${timeText(at)} by ${master} in term ${term}: ${reason}`, ...evidence];
}
