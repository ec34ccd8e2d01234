// Checks the quotas that steps have set against the committed definitions. Hosts that miss each other's answers may use
// the same free amount, so the check ends with the first fault that can cause that.

import { totalOf, usageOf } from '../../manager/context/quotas/usage.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { type QuotaKind, quotaKinds } from '../../model/settings/projects.ts';
import { isBinned } from '../../model/storage/recycle-bin.ts';
import { specOf, type VmSpec } from '../../model/vm/vm.ts';
import type { StepKind } from '../../scenario/scenario.ts';
import { keepsHostsInTouch } from '../../scenario/steps/steps.ts';
import { Checker } from './checker.ts';

export class Quotas extends Checker {
  /** By project; null since the first such fault. */
  #quotas: Map<string, Record<QuotaKind, number | null>> | null = new Map();

  stepApplied(step: StepKind | null): void {
    if (step === null || !keepsHostsInTouch(step)) this.#quotas = null;
    else if (step.kind === 'createProject') this.#quotas?.set(step.project, step);
  }

  committed(before: NamespaceRecord | null, record: NamespaceRecord): void {
    if (this.#quotas === null) return;
    for (const [project, quota] of this.#quotas) {
      const usedBy = (records: readonly NamespaceRecord[]) => {
        const specs = records.flatMap((one) => (isBinned(one) ? [] : (specOf(one) as VmSpec)));
        return totalOf(
          specs.flatMap((spec) => (spec.project === project ? usageOf({ spec }) : [])),
        );
      };
      const [had, has] = [usedBy(before === null ? [] : [before]), usedBy([record])];
      const total = usedBy(this.ledger.namespaces());
      for (const kind of quotaKinds) {
        if (has[kind] <= had[kind] || total[kind] <= (quota[kind] ?? Infinity)) continue;
        const text = `${record.name} takes ${kind} of ${project} to ${total[kind]}, beyond ${quota[kind]}`;
        this.report('quota-kept', text);
      }
    }
  }
}
