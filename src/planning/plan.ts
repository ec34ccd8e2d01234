// The plan of a move from vSphere: a verdict for each chosen VM, and the cluster that those VMs need.

import { sum } from '../model/primitives/totals.ts';
import { namesText } from '../model/text/names-text.ts';
import { printable } from '../model/text/printable.ts';
import { UsageError } from '../model/text/usage-error.ts';
import type { ClusterModel } from '../schema/cluster/model.ts';
import { type AssessedVm, assess } from './assessment.ts';
import type { PowerChoice } from './choices.ts';
import {
  type FindingCode,
  type FindingKind,
  findingCodes,
  findingKinds,
  type Verdict,
} from './findings.ts';
import { moveFileText } from './move-file.ts';
import type { Inventory, SourceVm } from './rvtools/inventory.ts';
import { type ClusterSize, type Design, sizeCluster } from './sizing.ts';

export interface PlanOptions {
  /** Each is the name of a vSphere cluster, or `VCENTER/NAME`. None: all. */
  readonly clusters?: readonly string[] | undefined;
  readonly power?: PowerChoice;
  readonly includeBlocked?: boolean | undefined;
  /** Absent: only the verdicts. */
  readonly design?: Design | undefined;
}

/** Skipped VMs count only in `vms` and `skipped`. vCPUs and memory are those of the guests that run. */
export type Totals = Readonly<
  Record<Verdict | 'vms' | 'running' | 'vcpus' | 'memoryBytes' | 'diskBytes', number>
>;

export interface MovePlan extends Omit<Inventory, 'vms'> {
  readonly totals: Totals;
  readonly clusters: readonly (Totals & { readonly name: string })[];
  /** The kinds that any VM has. */
  readonly findings: readonly (Omit<FindingKind, 'applies'> & { readonly code: FindingCode })[];
  /** Null without a design, or without a VM to import. */
  readonly size: ClusterSize | null;
  readonly vms: readonly AssessedVm[];
}

export interface Planned {
  readonly plan: MovePlan;
  /** For a rehearsal. Null if no VM runs, or the VMs could not be placed. */
  readonly model: ClusterModel | null;
  /** The text of the move file. */
  readonly moveFile: string;
}

type Origin = Pick<SourceVm, 'vcenter' | 'cluster'>;

/** No cluster of these hosts could hold a VM with one of these findings. */
const unplaceable: readonly FindingCode[] = ['unreadable', 'size', 'no-disk', 'exceeds-host'];
const shortName = ({ cluster }: Origin): string => cluster || 'none';
const fullName = (vm: Origin): string => `${vm.vcenter}/${shortName(vm)}`;

/** Throws `UsageError`. */
export function planMove(inventory: Inventory, options: PlanOptions): Planned {
  const { design, includeBlocked = false } = options;
  const sources = chosen(inventory, options);
  const vms = assess(sources, design?.host);
  const moved = vms.filter(({ verdict, findings }) =>
    verdict === 'blocked'
      ? includeBlocked && !findings.some(({ code }) => unplaceable.includes(code))
      : verdict !== 'skipped',
  );
  const sized = design && moved.length > 0 ? sizeCluster(moved, design) : null;
  const byCluster = Map.groupBy(vms, clusterNamer(inventory));
  const found = new Set(vms.flatMap(({ findings }) => findings.map(({ code }) => code)));
  const plan: MovePlan = {
    totals: totalsOf(vms),
    clusters: [...byCluster.keys()]
      .sort()
      .map((name) => ({ name, ...totalsOf(byCluster.get(name) ?? []) })),
    findings: findingCodes
      .filter((code) => found.has(code))
      .map((code) => {
        const { verdict, title, advice } = findingKinds[code];
        return { code, verdict, title, advice };
      }),
    unchecked: inventory.unchecked,
    notes: inventory.notes,
    size: sized?.size ?? null,
    vms,
  };
  const moveFile = moveFileText(
    vms.map((assessed, at) => ({ assessed, source: sources[at] as SourceVm })),
  );
  return { plan, moveFile, model: sized?.model?.vms.length ? sized.model : null };
}

function clusterNamer({ vms }: Inventory): (vm: Origin) => string {
  const isMerged = new Set(vms.map(({ vcenter }) => vcenter)).size > 1;
  return (vm) => (isMerged && vm.vcenter !== '' ? fullName(vm) : shortName(vm));
}

function chosen(inventory: Inventory, { clusters = [], power = 'all' }: PlanOptions): SourceVm[] {
  const isIn = (vm: Origin, name: string) =>
    [shortName(vm), fullName(vm)].some((it) => it.toLowerCase() === name.toLowerCase());
  const unknown = clusters.find((name) => !inventory.vms.some((vm) => isIn(vm, name)));
  if (unknown !== undefined) {
    const known = [...new Set(inventory.vms.map(clusterNamer(inventory)))].sort();
    throw new UsageError(
      `The export has no vSphere cluster ${printable(unknown)}.`,
      `It has ${printable(namesText(known, 30))}.`,
    );
  }
  return inventory.vms
    .filter((vm) => clusters.length === 0 || clusters.some((name) => isIn(vm, name)))
    .filter((vm) => power === 'all' || (vm.power === 'off') === (power === 'off'));
}

function totalsOf(vms: readonly AssessedVm[]): Totals {
  const count = (verdict: Verdict) => vms.filter((vm) => vm.verdict === verdict).length;
  const kept = vms.filter(({ verdict }) => verdict !== 'skipped');
  const running = kept.filter(({ runs }) => runs);
  return {
    vms: vms.length,
    ready: count('ready'),
    attention: count('attention'),
    blocked: count('blocked'),
    skipped: count('skipped'),
    running: running.length,
    vcpus: sum(running.map(({ cpus }) => cpus)),
    memoryBytes: sum(running.map(({ memoryBytes }) => memoryBytes)),
    diskBytes: sum(kept.flatMap(({ disksBytes }) => disksBytes)),
  };
}
