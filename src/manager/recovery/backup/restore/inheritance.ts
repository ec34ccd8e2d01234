// What a VM inherits when it is restored with the identity of its original: the lineage, and the right to run unless the
// VM belongs to another site. See docs/internals/protocols/lineage.md.

import type { Backup, RepositoryAddress } from '../../../../model/backup/backup.ts';
import {
  type Handover,
  isLaterEntry,
  isRelease,
  momentOf,
} from '../../../../model/backup/handover.ts';
import {
  type Listing,
  lineageIdOf,
  lineageIn,
  lineageOf,
  newestOf,
} from '../../../../model/backup/lineage.ts';
import type { VmId } from '../../../../model/ids.ts';
import { originOf } from '../../../../model/standby/standby.ts';
import { type Moment } from '../../../../model/vm/moment.ts';
import { refused } from '../../../refused.ts';
import {
  changeOwnership,
  isForeign,
  isGone,
  namedAddress,
  newEntry,
  type Ownership,
  takeoverText,
} from '../../../services/records/ownership.ts';
import type { ManagerContext } from '../../../shared-context.ts';

/** A large repository that the restore does not come from counts only with its log. */
const otherListingMs = 20_000;

/** The repositories that a restore consults. The first has the backup. */
export interface Survey {
  readonly sources: readonly { readonly at: RepositoryAddress; readonly listing: Listing }[];
  readonly unread: readonly RepositoryAddress[];
}

export type Inheritance = {
  readonly origin: string;
  /** Where the last handover was found. */
  readonly repository: RepositoryAddress;
  readonly backup: string;
  readonly base: Moment;
  readonly unread: Survey['unread'];
} & ({ readonly owner: Handover } | { readonly number: number; readonly isRestore: boolean });

/** The other named repositories may have later handovers and backups. */
export async function survey(context: ManagerContext, from: RepositoryAddress): Promise<Survey> {
  const { listings, settings } = context;
  const { id } =
    (await context.repositories?.open(from, { create: false }).catch(() => from)) ?? from;
  const at = { ...from, ...(id !== undefined && { id }) };
  const read = listings.readingOnce(otherListingMs);
  const others = [...settings.all('backupRepository')]
    .filter(([, named]) => named.id !== id)
    .map(async ([name]) => {
      const other = namedAddress(context, name);
      return { at: other, listing: await read(other) };
    });
  const own = { at, listing: await listings.read(at) };
  const found = await Promise.all(others);
  return {
    sources: [
      own,
      ...found.flatMap(({ at, listing }) => (typeof listing === 'string' ? [] : { at, listing })),
    ],
    unread: found.flatMap(({ at, listing }) => (typeof listing === 'string' ? at : [])),
  };
}

function headIn({ sources }: Survey, origin: string) {
  let found = { head: null as Handover | null, at: sources[0]?.at as RepositoryAddress };
  for (const { at, listing } of sources) {
    const { head } = lineageIn(listing, origin);
    if (head !== null && (found.head === null || isLaterEntry(head, found.head)))
      found = { head, at };
  }
  return found;
}

/** Null if the VM begins a lineage of its own. */
export function inheritanceOf(
  context: ManagerContext,
  found: Survey,
  backup: Backup,
): Inheritance | null {
  const { storage, settings } = context;
  const origin = lineageIdOf(backup);
  if (storage.vms().some(({ vm, spec }) => originOf(vm, spec) === origin)) return null;
  const { head, at: repository } = headIn(found, origin);
  const members = found.sources.flatMap(({ listing }) => listing.backups.get(origin) ?? []);
  const newest = lineageOf(origin, members, head).line.at(-1);
  const { cluster, clusterId, createdAt: at } = newest ?? backup;
  const first = { origin, number: 0, kind: 'promoted', vm: origin, at, backup: null } as const;
  const owner = head ?? { ...first, cluster, ...(clusterId && { clusterId }) };
  const common = {
    origin,
    repository,
    backup: backup.id,
    base: momentOf(backup),
    unread: found.unread,
  };
  const isRestore = head === null || head.isRestore === true;
  const isFollowedHere = newest?.tags.some((tag) => settings.get('standbyTag', tag) !== null);
  const mayRun = !isRelease(owner) && (isGone(context, owner) || (isRestore && !isFollowedHere));
  return mayRun ? { ...common, number: owner.number + 1, isRestore } : { ...common, owner };
}

/** For a VM that is still being created. */
export async function inherit(
  context: ManagerContext,
  vm: VmId,
  inheritance: Inheritance,
): Promise<void> {
  const { origin, repository, backup, base, unread } = inheritance;
  let ownership: Ownership;
  if ('owner' in inheritance) {
    ownership = { repository, entry: inheritance.owner, restored: base, isUnfinished: true };
  } else {
    const { number, isRestore } = inheritance;
    const facts = {
      number,
      kind: 'promoted',
      backup,
      base,
      ...(isRestore && { isRestore }),
    } as const;
    ownership = { repository, entry: newEntry(context, { vm, origin }, facts) };
  }
  await changeOwnership(context, vm, () => ({
    ...ownership,
    ...(unread.length > 0 && { unread }),
  }));
}

/** Why the VM will not start; nothing if it will. */
export function barNotes(inheritance: Inheritance | null, name: string): string[] {
  if (inheritance === null || !('owner' in inheritance)) return [];
  return [
    `It does not start, because ${takeoverText(inheritance.owner)}. If that copy is off for good, run \`holdfast standby promote ${name} --force\`. Otherwise \`holdfast standby demote ${name}\` makes this one its standby. For a rehearsal, restore with --identity new`,
  ];
}

/** This cluster cannot tell whether another cluster's VM is lost, and a restore with its identity displaces it. */
export function assertIdentityChosen(
  context: ManagerContext,
  { identity }: { readonly identity?: 'keep' | 'new' },
  backup: Backup,
): void {
  if (identity !== undefined || !isForeign(context, backup)) return;
  throw refused(
    'identity',
    `VM ${backup.vmName} is of another cluster (${backup.cluster}), where it may still run, so choose keep or new`,
    'To practise a restore, or to run a second VM, give `--identity new`. To take the place of a VM that is off for good, give `--identity keep`.',
  );
}

/** For a VM that may start although its original may exist. */
export function twinNotes(
  context: ManagerContext,
  inheritance: Inheritance | null,
  backup: Backup,
): string[] {
  if (inheritance === null || 'owner' in inheritance || !inheritance.isRestore) return [];
  if (isGone(context, backup)) return [];
  return [
    `It stands in for the VM of cluster ${backup.cluster}, and takes over from that with its first backup to this repository`,
  ];
}

/** Says so if the backup is not the newest of its VM that can be reached. */
export function leftOutNotes(found: Survey, backup: Backup): string[] {
  const origin = lineageIdOf(backup);
  const places = new Map(
    found.sources.flatMap(({ at, listing }) =>
      (listing.backups.get(origin) ?? []).map((one) => [one, at.path] as const),
    ),
  );
  const { line, abandoned } = lineageOf(origin, [...places.keys()], headIn(found, origin).head);
  const isIt = (one: Backup): boolean => one.vm === backup.vm && one.createdAt === backup.createdAt;
  const { backup: newest } = newestOf(line, found.sources[0]?.listing.now ?? 0);
  const named = newest && `${newest.id} in ${places.get(newest)}`;
  if (abandoned.some(isIt)) {
    const text = 'This backup is of a copy that was abandoned when another took over';
    return [named ? `${text}. The newest of that one is ${named}` : text];
  }
  if (newest === null || line.findLastIndex(isIt) >= line.indexOf(newest)) return [];
  return [`There is a newer backup of it: ${named}`];
}

export function unreadNotes({ unread }: Survey): string[] {
  return unread.map(
    ({ path }) =>
      `Repository ${path} cannot be read. It may have newer backups, or show that a second site has taken over`,
  );
}
