// VMs as text, for `vm list` and `vm show`.

import { roundSize } from '../../model/quantities.ts';
import { protectionWithReason } from '../../model/text/state-words.ts';
import { unreadableFix, unreadableText } from '../../model/text/unreadable-text.ts';
import { type HostAffinity, separateLabels } from '../../model/vm/vm.ts';
import type { VmDetailReply, VmReply } from '../../schema/vm/vm.ts';
import type { Io } from '../shell/io.ts';
import { columns, pairs } from '../shell/tables.ts';
import { counted, timeText } from '../shell/texts.ts';
import { snapshotRows } from '../snapshots/snapshot-text.ts';
import { labelRows } from './machine.ts';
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
  const table = columns(
    io,
    [
      'NAME',
      ...(hasProjects ? ['PROJECT'] : []),
      'POWER',
      'HOST',
      'READY',
      ...(hasChecks ? ['SERVICE'] : []),
      'PROTECTION',
      'MEMORY',
      'DISKS',
      'ADDRESSES',
      ...(hasBackups ? ['BACKUP'] : []),
      ...(hasTags ? ['TAGS'] : []),
      'NOTE',
    ],
    vms.map((vm) => [
      vm.name,
      ...(hasProjects ? [vm.spec.project ?? '-'] : []),
      powerText(io, vm),
      vm.host ?? '-',
      vm.ready ? 'yes' : 'no',
      ...(hasChecks ? [serviceCell(io, vm)] : []),
      protectionText(io, vm),
      roundSize(vm.spec.memoryBytes),
      vm.spec.disks
        .filter((disk) => !('media' in disk))
        .map((disk) => ('path' in disk ? disk.path : roundSize(disk.sizeBytes)))
        .join(' + '),
      vm.addresses?.slice(0, 2).join(',') || '-',
      ...(hasBackups ? [backupCell(io, vm)] : []),
      ...(hasTags ? [vm.spec.tags?.join(',') ?? '-'] : []),
      noteText(vm),
    ]),
  );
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
  const { spec } = vm;
  const error = errorOf(vm);
  const overview = pairs(io, [
    ['Name', vm.name],
    ['Id', vm.id],
    ...labelRows(spec),
    ['Power', powerText(io, vm)],
    ['Host', vm.host ?? '-'],
    ...(vm.migration === undefined
      ? []
      : [
          [
            'Migration',
            `to ${vm.migration.to} (${vm.migration.reason}): ${phaseText(vm.migration)}`,
          ] as const,
        ]),
    ['Ready', vm.ready ? 'yes' : 'no'],
    ...serviceRows(io, vm),
    ['Protection', protectionText(io, vm)],
    ['Accessible', vm.accessible ? 'yes' : io.style('red', 'no')],
    ...redundancyRows(vm),
    ...(vm.unreadable === undefined
      ? []
      : [
          [
            'Lost data',
            `${io.style('red', unreadableText(vm.unreadable))}. ${unreadableFix}`,
          ] as const,
        ]),
    ['Lock epoch', vm.epoch],
    ['CPUs', spec.cpus],
    ['Memory', roundSize(spec.memoryBytes)],
    ...(memoryUse === null ? [] : [['Memory used', memoryUse] as const]),
    ['Boot', spec.boot],
    ...deviceRows(vm),
    ...snapshotRows(spec),
    ...backupRows(io, vm),
    ...pendingLines(vm).map(
      (line, i) => [i === 0 ? 'Pending' : '', io.style('yellow', line)] as const,
    ),
    ['Priority', spec.priority],
    ...rules(spec),
    ...(vm.detached.length === 0
      ? []
      : [['Detached', io.style('yellow', vm.detached.join(', '))] as const]),
    ...(error === undefined ? [] : [['Error', error] as const]),
    ...(vm.note === null ? [] : [['Note', vm.note] as const]),
    ...(vm.restart === null ? [] : restartRows(vm.restart)),
  ]);
  const objects = columns(
    io,
    ['OBJECT', 'SIZE', 'TOLERATES', 'VOTERS', 'REPLICAS', 'STATE'],
    vm.objects.map((object) => [
      object.kind === 'namespace' ? 'namespace' : object.name,
      object.kind === 'namespace' ? '-' : roundSize(object.sizeBytes),
      failures(object.policy),
      object.voters.join(' '),
      object.components.map((part) => `${part.host}:${part.state}`).join(' ') || '-',
      object.accessible.accessible ? 'accessible' : io.style('red', object.accessible.text),
    ]),
  );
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

function rules(spec: VmDetailReply['spec']): [string, string][] {
  const { after = [], readyWhen, affinity, isolationResponse, whenHung } = spec;
  const required = spec.separateRequired === true ? ' (required)' : '';
  const rows: [string, string | undefined][] = [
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
  return rows.flatMap(([label, value]) => (value === undefined ? [] : [[label, value]]));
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

function redundancyRows(vm: VmReply): [string, string][] {
  const word = exposure(vm);
  if (word !== null) return [['Redundancy', `${word}: ${vm.redundancy.text}`]];
  if (vm.redundancy?.state !== 'redundant') return [];
  const { tolerates } = vm.redundancy;
  return [['Redundancy', `survives ${counted(tolerates, 'host failure')}`]];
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

export const restartReasons: Readonly<Record<Restart['finding'], string>> = {
  guestEnded: 'the guest exited',
  guestHung: 'the guest hung',
  serviceFailed: 'its service check kept failing',
  cutOff: 'its host lost access to its storage',
  partitioned: 'its host was unreachable on the HA network',
  daemonEnded: 'the daemon of its host exited',
  hostSilent: 'its host was unreachable on both networks',
  unknown: 'its previous host is unknown',
};

/** A line for the reason, and one for each piece of evidence. */
function restartRows(restart: Restart): [string, string][] {
  const { at, master, term, finding, evidence } = restart;
  const time = timeText(at);
  const found = `${time} by ${master} in term ${term}: ${restartReasons[finding] ?? finding}`;
  return [['Restarted', found], ...evidence.map((seen): [string, string] => ['', seen])];
}
