// The order of backups. A lineage is all copies of one machine: the original, its standby VMs, and the VMs that were
// restored in its place. Every command takes "the newest backup" from here. See docs/internals/protocols/lineage.md.

import { HoldfastError } from '../errors.ts';
import { foldName } from '../names.ts';
import { type Moment } from '../vm/moment.ts';
import type { Backup, LabelledBackup } from './backup.ts';
import { type Handover, isRelease, lastHandover } from './handover.ts';

/** The clocks of two hosts may differ by this much. */
export const maxClockLeadMs = 5 * 60_000;

/** A backup, or a recovery point that equals one. */
type Member = Moment & Pick<Backup, 'id' | 'heldUnder'>;

/** What a repository had at the wall-clock time `now`. */
export interface Listing {
  /** By origin. */
  readonly backups: ReadonlyMap<string, readonly LabelledBackup[]>;
  readonly handovers: readonly Handover[];
  readonly now: number;
}

export interface Lineage<One> {
  /** The last handover, from the log or from a backup that carries it. */
  readonly head: Handover | null;
  /** The oldest first, like the next two. */
  readonly all: readonly One[];
  /** The history of the copy that owns the VM. */
  readonly line: readonly One[];
  /** What copies have written after another went on from an earlier point. */
  readonly abandoned: readonly One[];
}

export interface Newest<One> {
  readonly backup: One | null;
  /** Why a newer one is passed over. */
  readonly problem: string | null;
}

export const lineageIdOf = ({ origin, vm }: Pick<Backup, 'origin' | 'vm'>): string => origin ?? vm;

export function byLineage<One extends Backup>(backups: readonly One[]): Map<string, One[]> {
  return Map.groupBy(backups, lineageIdOf);
}

/** For the backups of one copy. Those without a position were made before its cluster was upgraded. */
export function compareInCopy(a: Moment, b: Moment): number {
  return (a.position?.sequence ?? -1) - (b.position?.sequence ?? -1) || a.createdAt - b.createdAt;
}

function headOf(members: readonly Member[], last: Handover | null): Handover | null {
  let head = last;
  for (const { heldUnder: entry } of members) {
    const toBeat = (head?.number ?? 0) - (head?.kind === 'damaged' ? 1 : 0);
    if (entry !== undefined && entry.number > toBeat) head = entry;
  }
  return head;
}

/** Returns the look-up of each member's handover number. It is inferred where a member has no position. */
function termsOf(
  members: readonly Member[],
  head: Handover | null,
  byId: ReadonlyMap<string, Member>,
): (one: Member) => number {
  // A copy ran before its own first position, and just before any entry that went on from its content.
  const [firsts, lasts] = [new Map<string, number>(), new Map<string, number>()];
  for (const { vm, position } of members) {
    if (position) firsts.set(vm, Math.min(position.handover, firsts.get(vm) ?? Infinity));
  }
  for (const entry of [head ?? [], ...members.map(({ heldUnder }) => heldUnder ?? [])].flat()) {
    const base = baseOf(entry, byId);
    if (base === undefined || base.position) continue;
    lasts.set(base.vm, Math.max(entry.number - 1, lasts.get(base.vm) ?? 0));
  }
  return ({ id, vm, createdAt, position }) => {
    if (position) return position.handover;
    if (firsts.has(vm)) return Math.min(firsts.get(vm) ?? 0, lasts.get(vm) ?? Infinity);
    if (head?.vm !== vm) return lasts.get(vm) ?? 0;
    if (isRelease(head)) return head.number - 1;
    return createdAt >= head.at && id !== head.backup ? head.number : (lasts.get(vm) ?? 0);
  };
}

function baseOf(entry: Handover, byId: ReadonlyMap<string, Member>): Moment | undefined {
  return entry.base ?? byId.get(entry.backup ?? '');
}

/** Whether the copy that has written the entry has gone on from this earlier member's content, or from a later one's. */
function leadsTo(one: Member, entry: Handover, byId: ReadonlyMap<string, Member>): boolean {
  const base = baseOf(entry, byId);
  if (one.position && base?.position) {
    const gap = one.position.handover - base.position.handover;
    return gap < 0 || (gap === 0 && one.vm === base.vm && compareInCopy(one, base) <= 0);
  }
  if (base === undefined && entry.backup === null) return one.vm === entry.vm;
  if (one.vm === base?.vm) return compareInCopy(one, base) <= 0;
  return one.createdAt <= (base?.createdAt ?? entry.at);
}

/** `last` is the last entry of the log. */
export function lineageOf<One extends Member>(
  origin: string,
  members: readonly One[],
  last: Handover | null,
): Lineage<One> {
  const head = headOf(members, last);
  let entry = head?.kind === 'damaged' ? headOf(members, null) : head;
  const byId = new Map(members.map((one) => [one.id, one]));
  const termOf = termsOf(members, entry, byId);
  const all = members.toSorted(
    (a, b) => termOf(a) - termOf(b) || compareInCopy(a, b) || Number(a.id > b.id) - 0.5,
  );
  const abandoned = new Set<One>();
  // From the newest back, each entry leads to the backups of the copy before.
  for (const one of all.toReversed()) {
    // A restored VM that was never allowed to run has a position, but no entry.
    if (one.position?.handover === 0 && one.vm !== origin) abandoned.add(one);
    else if (entry === null) continue;
    else if (termOf(one) >= entry.number) {
      if (one.vm !== entry.vm) abandoned.add(one);
    } else if (!leadsTo(one, entry, byId)) abandoned.add(one);
    else if (one.position) entry = one.heldUnder ?? null;
  }
  return {
    head,
    all,
    line: all.filter((one) => !abandoned.has(one)),
    abandoned: all.filter((one) => abandoned.has(one)),
  };
}

/** One poll asks for each lineage several times. */
const lineages = new WeakMap<Listing, Map<string, Lineage<LabelledBackup>>>();

export function lineageIn(listing: Listing, origin: string): Lineage<LabelledBackup> {
  const known = lineages.getOrInsertComputed(listing, () => new Map());
  return known.getOrInsertComputed(origin, () =>
    lineageOf(origin, listing.backups.get(origin) ?? [], lastHandover(listing.handovers, origin)),
  );
}

/** The backups by date, except that those of each lineage are in their true order, and the abandoned ones marked. */
export function inOrder(backups: readonly Backup[], handovers: readonly Handover[]): Backup[] {
  const queues = new Map<string, Backup[]>();
  for (const [origin, members] of byLineage(backups)) {
    const { all, line } = lineageOf(origin, members, lastHandover(handovers, origin));
    const onLine = new Set(line);
    queues.set(
      origin,
      all.map((one) => (onLine.has(one) ? one : { ...one, abandoned: true })).reverse(),
    );
  }
  return backups
    .toSorted((a, b) => a.createdAt - b.createdAt || Number(a.id > b.id) - 0.5)
    .flatMap((one) => queues.get(lineageIdOf(one))?.pop() ?? []);
}

/** Its date is all that orders it, and that is wrong. */
const isMisdated = ({ position, createdAt }: Moment, now: number): boolean =>
  position === undefined && createdAt > now + maxClockLeadMs;

/** The newest usable backup of a line. */
export function newestOf<One extends Backup>(
  line: readonly One[],
  now: number,
  mayBeDamaged = false,
): Newest<One> {
  const backup =
    line.findLast((one) => (mayBeDamaged || !one.damaged) && !isMisdated(one, now)) ?? null;
  const last = line.at(-1) ?? null;
  if (last === null || last === backup) return { backup, problem: null };
  const why = isMisdated(last, now) ? 'is dated in the future; check the clocks' : 'is damaged';
  return { backup, problem: `Backup ${last.id} ${why}` };
}

/** Whether a user means this backup's VM by a name or an id. */
export const isCalled = (one: Pick<Backup, 'vm' | 'vmName' | 'origin'>, name: string): boolean =>
  one.vm === name || one.origin === name || foldName(one.vmName) === foldName(name);

/** The newest backup of the one VM that has this id, or had this name last. It may be damaged: an earlier one has other
 * data, and must be asked for. `backups` come from `inOrder`. */
export function newestBackupOf<One extends Backup>(
  backups: readonly One[],
  nameOrId: string,
  now: number,
): Newest<One> & { readonly backup: One } {
  const groups = [...byLineage(backups).values()];
  const lastOf = (all: One[]): One => (all.findLast((one) => !one.abandoned) ?? all.at(-1)) as One;
  const [found, ...others] = groups.filter(
    (all) => isCalled(lastOf(all), nameOrId) || all.some(({ vm }) => vm === nameOrId),
  );
  if (found === undefined) {
    const names = [...new Set(groups.map((all) => lastOf(all).vmName))].join(', ');
    const hint = names === '' ? '' : `The repository has backups of ${names}.`;
    throw new HoldfastError('unknown-backup', `There is no backup of a VM ${nameOrId}`, { hint });
  }
  if (others.length > 0) {
    const ids = [found, ...others]
      .map(lastOf)
      .map(({ id, cluster }) => `${id} (cluster ${cluster})`);
    throw new HoldfastError('bad-request', `Several VMs had the name ${nameOrId}`, {
      hint: `Give one of their backups: ${ids.join(', ')}.`,
    });
  }
  const line = found.filter((one) => !one.abandoned);
  const { backup, problem } = newestOf(line, now, true);
  if (line.length === 0) throw onlyAbandoned(lastOf(found));
  // With nothing better, the user learns of the fault from the attempt.
  return { backup: backup ?? lastOf(found), problem };
}

export function onlyAbandoned({ id, vmName }: Backup): HoldfastError {
  const text = `All backups of VM ${vmName} are of a copy that was abandoned when another took over`;
  return new HoldfastError('unknown-backup', text, {
    hint: `To use its newest all the same, give the id ${id}.`,
  });
}
