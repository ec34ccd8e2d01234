// A segment: consecutive events of one run of one host, in one file. A line is the CRC-32 of an event's JSON, a space
// and that JSON, so a torn or damaged line costs only itself. A summary stays in memory, and spares a search most reads.
// A segment of audit records has only those of one class, which were taken from ordinary segments as they expired.

import type { HostId } from '../../../model/ids.ts';
import {
  type AuditClass,
  auditClasses,
  auditClassOf,
} from '../../../model/monitoring/audit-retention.ts';
import {
  type EventFilter,
  type HistoryEvent,
  isOfType,
} from '../../../model/monitoring/history.ts';
import { crc32 } from '../../../model/primitives/crc32.ts';
import type { Stretch } from './messages.ts';

const encoder = new TextEncoder();
const checksumOf = (json: string) => crc32(encoder.encode(json)).toString(16).padStart(8, '0');

export const byteLength = (text: string): number => encoder.encode(text).length;

/** `uptimeMs` is the archive's uptime when it got the event. A line of release 0.8.0 has none. */
type Line = HistoryEvent & { readonly uptimeMs?: number };

export function formatLines(events: readonly HistoryEvent[], uptimeMs?: number): string {
  const lines = events.map((event) => JSON.stringify({ ...event, uptimeMs }));
  return lines.map((json) => `${checksumOf(json)} ${json}\n`).join('');
}

/** Skips damaged lines, and those that the retry of a failed write has repeated. With `vms`, it also skips most
 * lines about other VMs, which is much faster than parsing them. */
export function parseLines(text: string, vms?: readonly string[]): Line[] {
  const quoted = vms?.map((vm) => JSON.stringify(vm));
  const events: Line[] = [];
  for (const line of text.split('\n')) {
    if (quoted?.some((vm) => line.includes(vm)) === false) continue;
    const json = line.slice(9);
    if (!json.startsWith('{') || line.slice(0, 8) !== checksumOf(json)) continue;
    const event = JSON.parse(json) as Line;
    if (event.sequence > (events.at(-1)?.sequence ?? 0)) events.push(event);
  }
  return events;
}

export const eventOf = ({ uptimeMs: _, ...event }: Line): HistoryEvent => event;

/** The extension of a segment's file. */
export type SegmentKind = 'log' | AuditClass;

/** Null: the file is no segment. */
export function kindOfName(name: string): SegmentKind | null {
  const [, kind = ''] = /^.+\.[0-9a-f]+\.\d+(?:-\d+)?\.(\w+)$/.exec(name) ?? [];
  return kind === 'log' || Object.hasOwn(auditClasses, kind) ? (kind as SegmentKind) : null;
}

export class Segment {
  readonly name: string;
  readonly kind: SegmentKind;
  readonly host: HostId;
  readonly run: string;
  /** Split where lines are damaged or were never copied. Empty for audit records, which cover no time. */
  readonly stretches: Stretch[] = [];
  lastSequence = 0;
  minAt = Number.POSITIVE_INFINITY;
  maxAt = Number.NEGATIVE_INFINITY;
  /** The time of its last event, and the sum of the steps of time that it records. */
  lastAt = 0;
  steppedMs = 0;
  /** By the monotonic clock: when it was read or got its last event. */
  grewAtMs = 0;
  /** The archive's uptime when it got the newest of these events. Infinity: the next write sets it. */
  uptimeMs = 0;
  hasAuditRecords = false;
  /** The size of the file. */
  bytes = 0;
  /** All its events, as long as it may grow or some are not written; then null. */
  events: HistoryEvent[] | null = null;
  /** How many of `events` are in the file. */
  written = 0;
  /** The file may end in the middle of a line. */
  isTorn = false;
  readonly #vms = new Set<string>();
  readonly #users = new Set<string>();
  readonly #types = new Set<string>();

  constructor(first: HistoryEvent, name: string, kind: SegmentKind) {
    this.name = name;
    this.kind = kind;
    this.host = first.host;
    this.run = first.run;
  }

  get unwritten(): number {
    return this.events === null ? 0 : this.events.length - this.written;
  }

  summarise({ at, sequence, type, vm, vmName, details, audit }: HistoryEvent, nowMs: number): void {
    const { host, run, stretches } = this;
    this.lastAt = at;
    this.grewAtMs = nowMs;
    if (type === 'host.timeStepped') this.steppedMs += Number(details?.['byMs'] ?? 0);
    const open = stretches.at(-1);
    if (open?.last === sequence - 1) Object.assign(open, { last: sequence, to: at });
    else if (this.kind === 'log')
      stretches.push({ host, run, first: sequence, last: sequence, from: at, to: at });
    this.lastSequence = sequence;
    this.minAt = Math.min(this.minAt, at);
    this.maxAt = Math.max(this.maxAt, at);
    this.#types.add(type);
    this.hasAuditRecords ||= auditClassOf(type) !== null;
    for (const user of [audit?.user, audit?.userId]) if (user) this.#users.add(user);
    if (vm !== undefined) this.#vms.add(vm);
    if (vmName !== undefined) this.#vms.add(vmName);
  }

  mayMatch({ since, until, vms, hosts, users, types }: EventFilter): boolean {
    return (
      (since === undefined || this.maxAt >= since) &&
      (until === undefined || this.minAt < until) &&
      (hosts?.includes(this.host) ?? true) &&
      (vms?.some((vm) => this.#vms.has(vm)) ?? true) &&
      (users?.some((user) => this.#users.has(user)) ?? true) &&
      (types?.some((wanted) => [...this.#types].some((type) => isOfType(type, wanted))) ?? true)
    );
  }
}
