// The report of a plan: the totals of each vSphere cluster, the findings, and the size of the new cluster.

import { sum } from '../../model/primitives/totals.ts';
import { namesText } from '../../model/text/names-text.ts';
import type { MovePlan } from '../../planning/plan.ts';
import { sections, sizeFacts, sizeHeadline, vmsWith } from '../../planning/words.ts';
import { sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { pairs, paragraphs, tableOf, textLines } from '../shell/tables.ts';

const shownVms = 5;

export function planText(io: Io, plan: MovePlan, hasDetails: boolean): string {
  const { size } = plan;
  if (plan.vms.length === 0) return 'No VM of the export matches the filters.\n';
  const section = (heading: string, lines: readonly string[]) =>
    lines.length === 0
      ? ''
      : `${io.style('bold', `${heading}:`)}\n${textLines(lines.map((it) => `  ${it}`))}`;
  const findings = sections.map(([verdict, heading]) =>
    section(
      heading,
      plan.findings
        .filter((it) => it.verdict === verdict)
        .flatMap(({ code, title, advice }) => [
          `${title}: ${namesText(vmsWith(plan, code), hasDetails ? Infinity : shownVms)}`,
          `  ${advice}`,
        ]),
    ),
  );
  return paragraphs([
    clusterTable(io, plan),
    textLines(plan.notes),
    hasDetails ? vmTable(io, plan) : '',
    ...findings,
    section('Not checked', plan.unchecked),
    size === null ? '' : textLines([sizeHeadline(size)]) + pairs(io, sizeFacts(plan, size)),
  ]);
}

function clusterTable(io: Io, { clusters, totals }: MovePlan): string {
  const rows =
    clusters.length > 1 && !io.csv ? [...clusters, { name: 'total', ...totals }] : clusters;
  return tableOf(io, rows, (it) => ({
    CLUSTER: it.name,
    VMS: it.vms,
    READY: it.ready,
    ATTENTION: it.attention,
    BLOCKED: it.blocked,
    SKIPPED: it.skipped,
    RUNNING: it.running,
    VCPUS: it.vcpus,
    MEMORY: sizeCell(it.memoryBytes),
    DISKS: sizeCell(it.diskBytes),
  }));
}

function vmTable(io: Io, { vms }: MovePlan): string {
  return tableOf(io, vms, (vm) => ({
    VM: vm.name,
    CLUSTER: vm.cluster || 'none',
    POWER: vm.power,
    VCPUS: vm.cpus,
    MEMORY: sizeCell(vm.memoryBytes),
    DISKS: sizeCell(sum(vm.disksBytes)),
    VERDICT: vm.verdict,
    FINDINGS: vm.findings.map(({ code }) => code).join(',') || '-',
  }));
}
