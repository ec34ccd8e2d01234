// VMs as text, for `vm list` and `vm show`.

import { restartReasons } from '../../model/ha/restart.ts';
import { sum } from '../../model/primitives/totals.ts';
import { roundSize } from '../../model/quantities.ts';
import { unreadableFix, unreadableText } from '../../model/text/unreadable-text.ts';
import { hasChecks } from '../../model/vm/settings/values.ts';
import { wordOf } from '../../model/vm/settings/words.ts';
import { type HostAffinity, separateLabels } from '../../model/vm/vm.ts';
import {
  addressesOf,
  isDown,
  safetyWord,
  sizeText,
  stateWord,
  survivalWord,
} from '../../model/vm/vm-words.ts';
import type { VmDetailReply, VmReply } from '../../schema/vm/vm.ts';
import { type Cell, dataCell, listCell, sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { columns, type Pair, pairs, paragraphs, tableOf, withNotes } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { counted, timeText } from '../shell/texts.ts';
import { phaseText } from './migration.ts';
import { replicas } from './object.ts';
import { failures } from './policy.ts';
import { passedLines } from './pools.ts';

import { snapshotNames } from './snapshot.ts';

import { type Used, usedCells } from './used-space.ts';

import { backupCell, backupRows, liveRestoreText } from './vm-backups.ts';
import { deviceRows, pendingLines } from './vm-devices.ts';
import { serviceCell, serviceRows } from './vm-service.ts';
import { wordText } from './vm-word.ts';

export function vmTable(io: Io, vms: readonly (VmReply & Used)[]): string {
  if (vms.length === 0) return 'There are no VMs. Create one with `holdfast vm create`.\n';
  const hasProjects = vms.some(({ spec }) => spec.project !== undefined);
  const hasTags = vms.some(({ spec }) => spec.tags !== undefined);
  const hasServices = vms.some(({ spec }) => hasChecks(spec));
  const hasBackups = vms.some(({ backups }) => backups?.lastGoodAt || backups?.failure);
  const used = usedCells(vms);
  const table = tableOf(io, vms, (vm) => ({
    NAME: vm.name,
    ...(hasProjects && { PROJECT: vm.spec.project ?? '-' }),
    STATE: wordText(io, stateWord(vm)),
    HOST: vm.host ?? '-',
    READY: readyText(vm),
    ...(hasServices && { SERVICE: serviceCell(io, vm) }),
    PROTECTION: wordText(io, safetyWord(vm)),
    MEMORY: sizeCell(vm.spec.memoryBytes),
    DISKS: disksCell(vm),
    ...used(vm),
    ADDRESSES: listCell(addressesOf(vm), addressesOf(vm).slice(0, 2).join(',')),
    ...(hasBackups && { BACKUP: backupCell(io, vm) }),
    ...(hasTags && { TAGS: vm.spec.tags?.join(',') ?? '-' }),
    NOTE: noteText(vm),
  }));
  return withNotes(table, listNotes(vms));
}

function disksCell({ spec }: VmReply): Cell {
  const disks = spec.disks.filter((disk) => !('media' in disk));
  const paths = disks.flatMap((disk) => ('path' in disk ? disk.path : []));
  const text = disks.map((disk) => ('path' in disk ? disk.path : roundSize(disk.sizeBytes)));
  return dataCell(text.join(' + '), {
    '* (bytes)': sum(disks.map((disk) => ('path' in disk ? 0 : disk.sizeBytes))),
    ...(paths.length > 0 && { PATHS: paths.join(',') }),
  });
}

const unheard = 'the guest sends no heartbeat, as when it boots or has no guest agent';

function readyText({ power, ready, trouble }: VmReply): string {
  if (power !== 'running' || trouble !== undefined)
    return power === 'unknown' && !trouble ? '-' : 'no';
  return ready ? 'yes' : 'unknown';
}

/** One failed host degrades many VMs alike, so that is said once, and the rows' notes are left to graver cases. */
function listNotes(vms: readonly VmReply[]): string[] {
  const { length } = vms.filter((vm) => safetyWord(vm)[0] === 'degraded');
  const degraded = `${counted(length, 'VM')} ${length === 1 ? 'is' : 'are'} degraded: one of the hosts or devices that a disk is spread over is missing.`;
  const isAmiss = (vm: VmReply) =>
    [stateWord(vm), safetyWord(vm)].some(([, tone]) => tone === 'warning' || tone === 'danger');
  return [
    ...(length === 0 ? [] : [degraded]),
    ...(vms.some((vm) => readyText(vm) === 'unknown') ? [`READY is unknown if ${unheard}.`] : []),
    ...(vms.some(isAmiss) ? ['`holdfast vm why NAME` says why, and what you can do.'] : []),
  ];
}

/** The first questions: where it runs, how to reach it, its size, and how safe it is. */
function firstRows(io: Io, vm: VmDetailReply): Pair[] {
  const { migration, unreadable, survival } = vm;
  const note = errorOf(vm) ?? vm.note;
  return [
    ['Name', vm.name],
    ['State', wordText(io, stateWord(vm))],
    ['Note', note],
    ['Host', vm.host === null ? '-' : isDown(vm) ? `- (last on ${vm.host})` : vm.host],
    ['Migration', migration && `to ${migration.to} (${migration.reason}): ${phaseText(migration)}`],
    ['Addresses', addressesOf(vm).join(', ') || '-'],
    ['Size', sizeText(vm.spec)],
    ['Protection', wordText(io, safetyWord(vm))],
    [
      'Survives a failure',
      survival && `${wordText(io, survivalWord(vm, survival))}: ${survival.text}`,
    ],
    ['Redundancy', vm.redundancy?.text === survival?.text ? null : vm.redundancy?.text],
    ['Lost data', unreadable && `${io.style('red', unreadableText(unreadable))}. ${unreadableFix}`],
    ...backupRows(io, vm),
  ];
}

export interface VmTextOptions {
  /** What the guest reports. */
  readonly memoryUse: string | null;
  /** With its lock, and the voters and replicas of its objects. */
  readonly details: boolean;
}

export function vmText(io: Io, vm: VmDetailReply, { memoryUse, details }: VmTextOptions): string {
  const { spec, detached, restart } = vm;
  const rest = pairs(io, [
    ['Id', vm.id],
    ['Project', spec.project],
    ['Tags', spec.tags?.join(', ')],
    ['Description', spec.description?.trimEnd().split(/\r?\n/)],
    ['Ready', readyText(vm) === 'unknown' ? `unknown: ${unheard}` : readyText(vm)],
    ...serviceRows(io, vm),
    ['Memory used', memoryUse],
    ['Boot', spec.boot],
    ['QEMU', vm.qemuVersion],
    ...deviceRows(vm),
    ['Passed devices', passedLines(io, vm)],
    ['Live restore', vm.liveRestore && inline(liveRestoreText(vm.liveRestore))],
    ['Snapshots', snapshotNames(spec)],
    ['Pending', pendingLines(vm).map((line) => io.style('yellow', line))],
    ['Priority', spec.priority],
    ...rules(spec),
    ['Detached', detached.length === 0 ? null : io.style('yellow', detached.join(', '))],
    ['Restarted', restart && restartLines(restart).slice(0, details ? undefined : 1)],
    ['Lock epoch', details ? vm.epoch : null],
  ]);
  const tables = [details ? objectTable(io, vm) : diskTable(io, vm), ...foreignTables(io, vm)];
  return paragraphs([pairs(io, firstRows(io, vm)), rest, ...tables]);
}

function diskTable(io: Io, { objects }: VmDetailReply): string {
  const disks = objects.filter(({ kind }) => kind === 'disk');
  if (disks.length === 0) return '';
  return tableOf(io, disks, (disk) => ({
    DISK: disk.name,
    SIZE: sizeCell(disk.sizeBytes),
    TOLERATES: failures(disk.policy),
    COPIES: replicas(disk),
  }));
}

function objectTable(io: Io, vm: VmDetailReply): string {
  return tableOf(io, vm.objects, (object) => ({
    OBJECT: object.kind === 'namespace' ? 'namespace' : object.name,
    SIZE: sizeCell(object.kind === 'namespace' ? null : object.sizeBytes),
    TOLERATES: failures(object.policy),
    VOTERS: object.voters.join(' '),
    REPLICAS: object.components.map((part) => `${part.host}:${part.state}`).join(' ') || '-',
    STATE: object.accessible.accessible ? 'accessible' : io.style('red', object.accessible.text),
  }));
}

/** The disks at paths and on Ceph. */
function foreignTables(io: Io, { spec }: VmDetailReply): string[] {
  const onPaths = spec.disks.flatMap((disk) =>
    'path' in disk
      ? [[disk.name, disk.path, `${disk.format}${disk.unfenced ? ', unfenced' : ''}`]]
      : [],
  );
  const onCeph = spec.disks.flatMap((disk) => {
    if (!('image' in disk) || 'media' in disk) return [];
    const { name, sizeBytes, storage, image, adopted, linkDepth } = disk;
    const mark = adopted ? ' (adopted)' : linkDepth ? ' (linked)' : '';
    return [[name, sizeCell(sizeBytes), storage, image + mark]];
  });
  return [
    ...(onPaths.length === 0 ? [] : [columns(io, ['DISK', 'PATH', 'FORMAT'], onPaths)]),
    ...(onCeph.length === 0 ? [] : [columns(io, ['DISK', 'SIZE', 'STORAGE', 'IMAGE'], onCeph)]),
  ];
}

/** As `--affinity` takes them. */
export function rankedHosts({ hosts, sites = [], ranks = {} }: HostAffinity): string[] {
  return [
    ...hosts.map((host) => (Object.hasOwn(ranks, host) ? `${host}:${ranks[host]}` : host)),
    ...sites.map((site) => `site=${site}`),
  ];
}

function rules(spec: VmDetailReply['spec']): Pair[] {
  const { after = [], readyWhen, affinity, isolationResponse, whenHung } = spec;
  const required = spec.separateRequired === true ? ' (required)' : '';
  const bySite = spec.separateBy === 'site' ? ', by site' : '';
  return [
    ['Starts after', after.length === 0 ? undefined : after.join(', ')],
    ['Ready when', readyWhen && wordOf('readyWhen', readyWhen)],
    ['Anti-affinity', spec.separate && `${separateLabels(spec).join(', ')}${bySite}${required}`],
    ['Together', spec.together],
    [
      affinity?.required === true ? 'Required hosts' : 'Preferred hosts',
      affinity && rankedHosts(affinity).join(', '),
    ],
    ['Failback', affinity?.failback === true ? 'yes' : undefined],
    ['Max restarts', spec.maxRestarts?.toString()],
    ['On isolation', isolationResponse],
    ['When hung', whenHung && wordOf('whenHung', whenHung)],
  ];
}

function errorOf({ protection }: VmReply): string | undefined {
  return protection.status === 'protected' ? protection.error : undefined;
}

function noteText(vm: VmReply): string {
  const { migration, unreadable, survival, redundancy } = vm;
  const pending = vm.pending?.length ? 'changes pending until its next start' : null;
  const notes = [
    migration && `migrating to ${migration.to}: ${phaseText(migration)}`,
    unreadable && `damaged: ${unreadableText(unreadable)}`,
    errorOf(vm) ?? vm.note ?? pending,
    (survival?.cause === 'no-host' || survival?.cause === 'contested') && survival.text,
    safetyWord(vm)[0] === 'not redundant' && redundancy.text,
    vm.spec.share && 'file share',
  ];
  return notes.filter(Boolean).join('; ');
}

type Restart = NonNullable<VmDetailReply['restart']>;

/** A line for the reason, and one for each piece of evidence. */
function restartLines({ at, master, term, finding, evidence }: Restart): string[] {
  const reason = restartReasons[finding] ?? finding;
  return [`${timeText(at)} by ${master} in term ${term}: ${reason}`, ...evidence];
}
