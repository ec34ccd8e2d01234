// The rows of the table of failures. What-if says which VMs would restart, stay down or lose data, and the readiness adds
// devices and the VMs that are off. This file only joins and orders the two answers.

import { append } from '../../../../src/model/primitives/multimap.ts';
import { sum } from '../../../../src/model/primitives/totals.ts';
import type { FailureOutcome } from '../../../../src/schema/cluster/capacity.ts';
import type { Readiness } from '../../../../src/schema/cluster/readiness.ts';

type Risk = Readiness['risks'][number];

export interface FailureRow {
  readonly kind: 'host' | 'device' | 'site' | 'anyHost';
  readonly label: string;
  /** For `anyHost`, the most that one of the hosts has. Null, as in the other counts: the API does not predict it. */
  readonly restarted: number | null;
  /** Counts the VMs that run now. */
  readonly down: number | null;
  /** VMs that are off, and could not be started afterwards. */
  readonly off: number;
  readonly losingData: number | null;
  /** Absent: no protected VM would stay down, and no data is at risk. */
  readonly tone?: 'danger' | 'warning' | undefined;
  /** What the API says about the failure, as clauses or sentences. */
  readonly texts: readonly string[];
  /** The first of the VMs that would stay down. */
  readonly lost: FailureOutcome['lost'];
}

/** With more rows than this, the hosts whose failure costs nothing share one. */
export const foldedRows = 4;

const losingDataOf = (risks: readonly Risk[]): number =>
  sum(risks.map(({ cost, vms }) => (cost === 'lost' ? vms : 0)));

const offOf = (risks: readonly Risk[]): number => sum(risks.map(({ off }) => off));

function rowOf(
  kind: FailureRow['kind'],
  label: string,
  { unknown, restarted, lostCount, lost, losingDataCount: losingData }: FailureOutcome,
  data: Pick<FailureRow, 'off' | 'texts'>,
): FailureRow {
  if (unknown !== undefined) {
    const counts = { restarted: null, down: null, off: 0, losingData: null };
    return { kind, label, ...counts, tone: 'warning', texts: [unknown], lost: [] };
  }
  const isCostly = data.texts.length > 0 || lost.some(({ isProtected }) => isProtected);
  const tone = losingData > 0 ? 'danger' : isCostly ? 'warning' : undefined;
  return { kind, label, restarted, down: lostCount, losingData, lost, tone, ...data };
}

function hostRow(outcome: FailureOutcome, readiness: Readiness, isWitness: boolean): FailureRow {
  const [host] = outcome.hosts;
  const risks = readiness.risks.filter((it) => it.host === host && it.device === null);
  return rowOf('host', isWitness ? `Witness ${host}` : `${host}`, outcome, {
    off: offOf(risks),
    texts: risks.map(({ text }) => text),
  });
}

function siteRow(outcome: FailureOutcome, { sites }: Readiness): FailureRow {
  const own = sites?.risks.filter(({ site }) => site === outcome.site) ?? [];
  const texts = own.map(({ text }) => text);
  return rowOf('site', `Site ${outcome.site}`, outcome, { off: 0, texts });
}

function deviceRows({ risks }: Readiness): FailureRow[] {
  const groups = new Map<string, Risk[]>();
  for (const risk of risks)
    if (risk.device !== null) append(groups, `Device ${risk.device} of ${risk.host}`, risk);
  return [...groups].map(([label, own]) => ({
    kind: 'device',
    label,
    restarted: null,
    down: sum(own.map(({ vms }) => vms)) - offOf(own),
    off: offOf(own),
    losingData: losingDataOf(own),
    tone: losingDataOf(own) > 0 ? 'danger' : 'warning',
    texts: own.map(({ text }) => text),
    lost: [],
  }));
}

const toneRank = ({ tone }: FailureRow): number => (tone === 'danger' ? 2 : tone ? 1 : 0);

/** Of the same tone, a device comes last, because the row of its host has its VMs too. */
function worstFirst(a: FailureRow, b: FailureRow): number {
  return (
    toneRank(b) - toneRank(a) ||
    Number(a.kind === 'device') - Number(b.kind === 'device') ||
    (b.losingData ?? 0) - (a.losingData ?? 0) ||
    (b.down ?? 0) + b.off - ((a.down ?? 0) + a.off) ||
    Number(b.kind === 'site') - Number(a.kind === 'site') ||
    (b.restarted ?? 0) - (a.restarted ?? 0)
  );
}

function withHarmlessMerged(rows: readonly FailureRow[]): readonly FailureRow[] {
  const hosts = rows.filter(({ kind }) => kind === 'host');
  const harmless = hosts.filter((it) => !it.tone && it.down === 0 && it.losingData === 0);
  if (rows.length <= foldedRows || harmless.length < 2) return rows;
  const { length } = harmless;
  const merged: FailureRow = {
    ...(harmless[0] as FailureRow),
    kind: 'anyHost',
    label: `Any of ${length < hosts.length ? `${length} other` : length} hosts`,
    restarted: Math.max(...harmless.map(({ restarted }) => restarted ?? 0)),
  };
  return [...rows.filter((it) => !harmless.includes(it)), merged];
}

export function failureRows(
  failures: readonly FailureOutcome[],
  readiness: Readiness,
  witnesses: readonly string[],
): FailureRow[] {
  const ofSites = failures.filter(({ site }) => site !== null);
  // A site of one host has no row of its own.
  const siteTextsOf = ([host]: readonly string[]) =>
    ofSites
      .filter(({ hosts }) => hosts.length === 1 && hosts[0] === host)
      .flatMap((site) => siteRow(site, readiness).texts);
  const rows = failures.flatMap((outcome): FailureRow | [] => {
    const { site, hosts, unknown } = outcome;
    if (site !== null) return hosts.length === 1 ? [] : siteRow(outcome, readiness);
    const row = hostRow(
      outcome,
      readiness,
      hosts.every((host) => witnesses.includes(host)),
    );
    const texts = unknown === undefined ? siteTextsOf(hosts) : [];
    return texts.length === 0
      ? row
      : { ...row, tone: row.tone ?? 'warning', texts: [...row.texts, ...texts] };
  });
  return withHarmlessMerged([...rows, ...deviceRows(readiness)]).toSorted(worstFirst);
}
