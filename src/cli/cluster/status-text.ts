// The cluster's status as text. What needs attention comes first, and the whole fits on a screen.

import { problemHeadline, problemLines } from '../../model/text/problem-text.ts';
import { repairText } from '../../model/text/repair-text.ts';
import type {
  ClusterReply,
  HostReply,
  ProblemReply,
  WarningReply,
} from '../../schema/cluster/cluster.ts';
import { storagesText } from '../ceph/storage-views.ts';
import type { Io } from '../shell/io.ts';
import { pairs, paragraphs } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { counted } from '../shell/texts.ts';
import { toleranceText } from '../tables/capacity.ts';
import { capacityRows } from '../tables/capacity-rows.ts';
import { hostTable, waitingTable } from '../tables/host.ts';
import { migrationTable } from '../tables/migration.ts';

/** Of more hosts than this, only those with a problem are listed. */
const maxListedHosts = 12;
const maxListedRisks = 3;

interface Verdict {
  readonly isReady: boolean;
  readonly text: string;
  readonly risks: readonly { readonly text: string }[];
  readonly moreRisks?: number;
}

export function clusterText(io: Io, cluster: ClusterReply, hasDetails = false): string {
  const { problems, migrations } = cluster;
  // All else that a removed host knows of the cluster is out of date.
  const removal = problems.find(({ code }) => code === 'host-removed');
  if (removal !== undefined) return problemText(io, removal, false);
  return paragraphs([
    ...problems.map((one) => problemText(io, one, hasDetails)),
    problems.length === 0 ? `${io.style('green', 'Nothing needs attention.')}\n` : '',
    summary(io, cluster, hasDetails),
    hostsText(io, cluster.hosts, hasDetails || io.csv ? null : problems) +
      (hasDetails ? waitingTable(io, cluster.waiting) : ''),
    migrations.length === 0 ? '' : migrationTable(io, migrations, 'MIGRATING'),
  ]);
}

function summary(io: Io, cluster: ClusterReply, hasDetails: boolean): string {
  const { vms, clusterAddress: address, warnings, readiness } = cluster;
  const sites = readiness?.sites;
  const isDisarmed = warnings.some(({ code }) => code === 'ha-disarmed');
  const guestless = cluster.waiting.filter(({ isPaused }) => !isPaused);
  const elsewhere = guestless.filter(({ runsOn }) => runsOn !== undefined).length;
  const waiting = guestless.length - elsewhere;
  const counts = [
    `${vms.running} running`,
    elsewhere > 0 && `${elsewhere} running on the other side`,
    vms.paused && io.style('red', `${vms.paused} paused`),
    waiting > 0 && io.style('red', `${waiting} waiting`),
    `${vms.protected} protected`,
    vms.degraded > 0 && io.style('yellow', `${vms.degraded} degraded`),
  ];
  return pairs(io, [
    ['Cluster', cluster.cluster],
    ['Answered by', cluster.answeredBy],
    ['Master', cluster.master ?? io.style('red', 'none')],
    ['HA', isDisarmed ? io.style('red', 'disarmed') : null],
    ['Timing', cluster.timingProfile],
    ['Address', address && `${address.address} on ${address.holder ?? 'no host'}`],
    ['Accelerator', cluster.accelerator],
    ['VMs', `${vms.total}: ${counts.filter(Boolean).join(', ')}`],
    ['Repair', cluster.repair && repairText(cluster.repair)],
    ...capacityRows(io, cluster),
    ['Storages', storagesText(io, cluster)],
    ['Tolerates', toleranceText(io, cluster)],
    ['Readiness', readiness && riskLines(io, readiness, hasDetails)],
    ['Sites', sites && riskLines(io, { ...sites, isReady: sites.survivesAny }, hasDetails)],
  ]);
}

function riskLines(io: Io, verdict: Verdict, hasDetails: boolean): string[] {
  const { isReady, text, risks, moreRisks = 0 } = verdict;
  const shown = hasDetails ? risks : risks.slice(0, maxListedRisks);
  const more = risks.length - shown.length + moreRisks;
  const hint = hasDetails ? '' : '; see --details';
  return [
    isReady ? text : io.style('yellow', text),
    ...shown.map((risk) => risk.text),
    ...(more > 0 ? [`and ${more} more${hint}`] : []),
  ];
}

function problemText(io: Io, problem: ProblemReply, hasDetails: boolean): string {
  const { severity, code, title, warnings } = problem;
  const label = io.style(severity === 'critical' ? 'red' : 'yellow', `${severity} ${code}`);
  const head = `${label}: ${io.style('bold', inline(problemHeadline(problem)))}\n`;
  const body = problemLines(problem)
    .map((line) => `  ${inline(line)}\n`)
    .join('');
  const folded = warnings.filter(({ text, parts }) => (parts?.title ?? text) !== title);
  const details = hasDetails ? warningsText(io, folded).replace(/^(?=.)/gm, '    ') : '';
  return head + body + details;
}

/** `problems` is null if all hosts are wanted. */
function hostsText(
  io: Io,
  hosts: readonly HostReply[],
  problems: readonly ProblemReply[] | null,
): string {
  if (problems === null || hosts.length <= maxListedHosts) return hostTable(io, hosts);
  const subjects = problems.flatMap((one) =>
    [one, ...one.warnings].flatMap((it) => it.subjects ?? []),
  );
  const named = hosts.filter(({ name }) =>
    subjects.some((it) => it.kind === 'host' && it.name === name),
  );
  const rest = hosts.length - named.length;
  const table = named.length === 0 ? '' : hostTable(io, named, hosts);
  const others = `Not listed: ${counted(rest, 'host')} without a problem. \`holdfast host list\` shows all.\n`;
  return rest === 0 ? table : table + others;
}

/** The warnings of the cluster status as text.
 * Each warning has a line with its code, and an indented line with its effect and its fix. */
function warningsText(io: Io, warnings: readonly WarningReply[]): string {
  return warnings
    .map(
      ({ code, text, effect, fix }) =>
        `${io.style('yellow', `warning ${code}`)}: ${inline(text)}\n  ${inline(effect ? `${effect} ${fix}` : fix)}\n`,
    )
    .join('');
}
