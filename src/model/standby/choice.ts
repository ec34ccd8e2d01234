// Which backup a standby VM applies next.

import type { LabelledBackup } from '../backup/backup.ts';
import { type Handover, isSameSite } from '../backup/handover.ts';
import {
  type Lineage,
  type Listing,
  lineageIn,
  lineageOf,
  type Newest,
  newestOf,
} from '../backup/lineage.ts';
import { type RecoveryPoint } from '../vm/standby-mark.ts';
import type { VmSpec } from '../vm/vm.ts';
import { recoveryPoints } from './recovery-points.ts';
import { originOf, standbyOf } from './standby.ts';

export type Choice = Newest<LabelledBackup>;

const nothing = (problem: string | null = null): Choice => ({ backup: null, problem });

/** `known` is the highest number of a handover that this copy has seen. */
export function nextBackup(listing: Listing, vm: string, spec: VmSpec, known: number): Choice {
  const { at, demoting, rpoMs } = standbyOf(spec);
  if (demoting !== undefined) return nothing();
  const origin = originOf(vm, spec);
  const lineage = lineageIn(listing, origin);
  const { head } = lineage;
  if ((head?.number ?? 0) < known) {
    const remedy = `If the owner's next backup does not mend that, run \`holdfast standby remove ${spec.name}\` and add it again`;
    return nothing(
      `The repository lacks its handover ${known}, so it is damaged or out of date. ${remedy}`,
    );
  }
  // Nobody has taken over from this copy, so it has the newest data.
  if ((head?.vm ?? origin) === vm) return nothing();
  if (lineage.all.length === 0) return nothing('The repository has no backup of it');
  const newest = newestOf(lineage.line, listing.now);
  const { backup } = newest;
  const problem =
    newest.problem ??
    damageOf(head) ??
    rivalOf(lineage, vm, listing.now - rpoMs) ??
    namesakeOf(listing, lineage);
  const point = recoveryPoints(spec).at(-1);
  const status = point && pointStatusOf(point, origin, lineage, backup);
  if (status === 'abandoned' && backup === null)
    return nothing(problem ?? `Cluster ${head?.cluster} has taken it over, and has no backup yet`);
  const isNeeded = status !== 'ahead' && backup?.id !== at?.backup;
  return { backup: isNeeded ? backup : null, problem };
}

/** Where a recovery point is in its lineage, whether or not the repository still has its backup. */
export function pointStatusOf(
  point: RecoveryPoint,
  origin: string,
  { all, head }: Lineage<LabelledBackup>,
  backup: LabelledBackup | null,
): 'abandoned' | 'ahead' | 'not ahead' {
  const own = all.find(({ vm, createdAt }) => vm === point.vm && createdAt === point.createdAt);
  const member = own ?? { ...point, id: point.backup };
  const { line } = lineageOf(origin, own ? all : [...all, member], head);
  if (!line.includes(member)) return 'abandoned';
  return backup !== null && line.indexOf(member) > line.indexOf(backup) ? 'ahead' : 'not ahead';
}

function damageOf(head: Handover | null): string | null {
  return head?.kind === 'damaged' ? 'Its last handover in the repository is damaged' : null;
}

/** Two copies that are both in use: the one that it follows may be a rehearsal. */
function rivalOf(
  { head, abandoned }: Lineage<LabelledBackup>,
  vm: string,
  since: number,
): string | null {
  if (head?.isRestore !== true) return null;
  const rival = abandoned.findLast(
    (one) => one.vm !== vm && one.createdAt > Math.max(since, head.at),
  );
  if (rival === undefined) return null;
  return `It follows the copy that cluster ${head.cluster} has restored, but the one in cluster ${rival.cluster} is still backed up. See \`holdfast cluster status\` there`;
}

/** A VM that is created again, or restored with a new identity, begins another lineage. */
function namesakeOf({ backups, now }: Listing, { line }: Lineage<LabelledBackup>): string | null {
  const own = line.at(-1);
  if (own === undefined) return null;
  for (const others of backups.values()) {
    const other = others.at(-1);
    if (other === undefined || other.origin === own.origin || other.vmName !== own.vmName) continue;
    if (isSameSite(other, own) && other.createdAt > own.createdAt && other.createdAt <= now)
      return `Its original is gone or renamed: the later backups of ${own.vmName} are of another VM, ${other.vm}`;
  }
  return null;
}
