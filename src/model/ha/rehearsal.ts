// The results of a rehearsal: what becomes of each VM when a fault hits a model of the cluster.

import type { Action } from '../facts/action.ts';
import type { VmReason } from '../monitoring/explanation.ts';
import { namesText } from '../text/names-text.ts';

export interface Remedy {
  readonly text: string;
  /** Null: it is not done with Holdfast. */
  readonly command: string | null;
  readonly action?: Action;
}

/** Why a VM does not run, and what prevents that if all of it is done beforehand. */
export interface Weakness {
  readonly cause: VmReason;
  readonly text: string;
  readonly cures: readonly Remedy[];
  /** Hosts that are down now, if the VM would not have this weakness with them. */
  readonly downHosts?: readonly string[];
}

export interface RehearsedVm {
  readonly name: string;
  readonly isProtected: boolean;
  /** `waits`: it is down until the split heals or the host has rebooted. `down`: it does not run in the end. */
  readonly outcome: 'unaffected' | 'migrated' | 'resumed' | 'restarted' | 'waits' | 'down';
  readonly from: string;
  readonly to: string | null;
  /** From the fault until its processors run again; null unless it is `resumed` or `restarted`. */
  readonly runsAfterMs: number | null;
  /** Null unless it `waits` or is `down`, or a setting would have spared it an interruption. */
  readonly weakness: Weakness | null;
}

export interface RehearsedCase {
  /** Such as `host:h1`, `site:east`, `vm:web`, `split:ha`, `link:h1`, `reboot` or `host:h1+host:h2@30s`. */
  readonly id: string;
  readonly title: string;
  /** No protected VM is `down`, and there is no problem. */
  readonly ok: boolean;
  /** What the model could not reproduce, and violated invariants. */
  readonly problems: readonly string[];
  readonly vms: readonly RehearsedVm[];
}

export function withOutcome(
  { vms }: RehearsedCase,
  outcome: RehearsedVm['outcome'],
): RehearsedVm[] {
  return vms.filter((vm) => vm.outcome === outcome);
}

/** When the last of the interrupted VMs runs again; null if there is none. */
export function slowestMs({ vms }: RehearsedCase): number | null {
  const times = vms.flatMap(({ runsAfterMs }) => runsAfterMs ?? []);
  return times.length === 0 ? null : Math.max(...times);
}

/** VMs that have the same weakness in the same cases. */
export interface RehearsalFinding {
  readonly vms: readonly string[];
  readonly ids: readonly string[];
  readonly outcome: RehearsedVm['outcome'];
  readonly weakness: Weakness;
  /** Not each of the VMs has this outcome in each of the cases. */
  readonly isSummary?: boolean;
}

const sufferings: Partial<Record<RehearsedVm['outcome'], string>> = {
  down: 'stay down after',
  restarted: 'be restarted after',
  resumed: 'be paused during',
};

/** Such as `web, db would stay down after host:h1`. */
export function findingTitle(finding: RehearsalFinding): string {
  const { vms, ids, outcome, weakness, isSummary = false } = finding;
  const who = vms.length === 1 ? vms.join() : `${vms.length} VMs (${namesText(vms, 5)})`;
  if (weakness.downHosts !== undefined)
    return `${downText(weakness.downHosts)}, so another failure could stop ${who}`;
  if (isSummary) return `The cases ${namesText(ids)} would interrupt ${who}`;
  return `${vms.join(', ')} would ${sufferings[outcome] ?? 'be down during'} ${ids.join(', ')}`;
}

export function findingsOf(cases: readonly RehearsedCase[]): RehearsalFinding[] {
  const single = cases.flatMap(({ id, vms }) =>
    vms.flatMap(({ name, outcome, weakness }) =>
      weakness === null ? [] : { vms: [name], ids: [id], outcome, weakness },
    ),
  );
  const isConsequence = ({ weakness }: RehearsalFinding) => weakness.downHosts !== undefined;
  const lacksSecondPath = ({ weakness }: RehearsalFinding) =>
    weakness.cures[0]?.action?.route === 'PUT /v1/ha/second-path';
  const others = single.filter((one) => !isConsequence(one) && !lacksSecondPath(one));
  return [
    ...asOne(single.filter(isConsequence)).map(withCases),
    ...asOne(single.filter(lacksSecondPath)),
    ...merged(merged(others, 'vms'), 'ids'),
  ];
}

function downText(hosts: readonly string[]): string {
  return `${namesText(hosts)} ${hosts.length === 1 ? 'is' : 'are'} down`;
}

/** Joins findings that have one cause in the cluster, and so one cure. */
function asOne(findings: readonly RehearsalFinding[]): RehearsalFinding[] {
  const [first] = findings;
  if (first === undefined) return [];
  const all = (list: 'vms' | 'ids') => [...new Set(findings.flatMap((one) => one[list]))];
  const outcome = findings.every((one) => one.outcome === first.outcome) ? first.outcome : 'waits';
  const isDown = findings.some((one) => one.outcome === 'down');
  const [vms, ids] = [all('vms'), all('ids')];
  const isExact = findings.length === vms.length * ids.length && outcome === first.outcome;
  return [{ ...first, vms, ids, outcome: isDown ? 'down' : outcome, isSummary: !isExact }];
}

function withCases(one: RehearsalFinding): RehearsalFinding {
  const text = `too few of their copies and votes would be left in the cases ${namesText(one.ids)}`;
  return { ...one, weakness: { ...one.weakness, text } };
}

/** Joins the findings that differ only in this list. */
function merged(findings: readonly RehearsalFinding[], list: 'vms' | 'ids'): RehearsalFinding[] {
  const groups = new Map<string, RehearsalFinding>();
  for (const one of findings) {
    const key = JSON.stringify({ ...one, [list]: null });
    groups.set(key, { ...one, [list]: [...(groups.get(key)?.[list] ?? []), ...one[list]] });
  }
  return [...groups.values()];
}
