// What the restore of a whole cluster would bring back, for the question that precedes it.

import { counted } from './counted.ts';

type Outcomes = readonly { readonly outcome: string }[];

/** Such as "2 VMs and 1 backup job". Empty if nothing is missing. */
export function restorableText({ vms, jobs = [] }: { vms: Outcomes; jobs?: Outcomes }): string {
  const parts = Object.entries({ VM: vms, 'backup job': jobs }).flatMap(([noun, all]) => {
    const count = all.filter(({ outcome }) => outcome === 'restorable').length;
    return count === 0 ? [] : counted(count, noun);
  });
  return parts.join(' and ');
}
