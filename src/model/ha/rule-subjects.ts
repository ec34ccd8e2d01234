// The other VMs that a sentence about a VM's placement can name: those that it starts after, and those to which hard rules
// bind it, directly or through others.

import { type Subject, vmSubject } from '../facts/subject.ts';
import { append } from '../primitives/multimap.ts';
import { separateLabels, type VmSpec } from '../vm/vm.ts';

interface Ruled {
  readonly vm: string;
  readonly spec: Pick<VmSpec, 'name' | 'after' | 'together' | 'separate' | 'separateRequired'>;
}

const groupsOf = ({ spec }: Ruled): string[] => [
  ...(spec.together === undefined ? [] : [`together ${spec.together}`]),
  ...separateLabels(spec).map((label) => `separate ${label}`),
];

interface Catalog {
  vms(): Iterable<Ruled>;
  vmsNamed(name: string): readonly Ruled[];
}

/** Most VMs are in no group, so the whole catalog is read only when one is, and then once. */
export function ruleSubjects(catalog: Catalog): (of: Ruled) => Subject[] {
  let index: Map<string, Ruled[]> | undefined;
  function membersOf(group: string): Ruled[] {
    if (index === undefined) {
      index = new Map();
      for (const one of catalog.vms()) for (const its of groupsOf(one)) append(index, its, one);
    }
    const members = index.get(group) ?? [];
    const isHard =
      group.startsWith('together') || members.some(({ spec }) => spec.separateRequired);
    return isHard ? members : [];
  }
  return (of) => {
    const awaited = of.spec.after?.flatMap((name) => catalog.vmsNamed(name)) ?? [];
    const bound = new Map(awaited.map((one) => [one.vm, one]));
    const groups = new Set(groupsOf(of));
    for (const group of groups) {
      for (const member of membersOf(group)) {
        if (member.vm !== of.vm) bound.set(member.vm, member);
        for (const next of groupsOf(member)) groups.add(next);
      }
    }
    return [...bound].map(([vm, { spec }]) => vmSubject({ vm, name: spec.name }));
  };
}
