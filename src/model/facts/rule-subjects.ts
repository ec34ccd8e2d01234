// The other VMs that a sentence about a VM's placement can name: those that it starts after, and those to which hard rules
// bind it, directly or through others.

import { append } from '../primitives/multimap.ts';
import { separateLabels, type VmSpec } from '../vm/vm.ts';
import type { Subject } from './subject.ts';

interface Ruled {
  readonly vm: string;
  readonly spec: Pick<VmSpec, 'name' | 'after' | 'together' | 'separate' | 'separateRequired'>;
}

const groupsOf = ({ spec }: Ruled): string[] => [
  ...(spec.together === undefined ? [] : [`together ${spec.together}`]),
  ...separateLabels(spec).map((label) => `separate ${label}`),
];

/** Most VMs have no rules, so `catalog` is read only when one has, and then once. */
export function ruleSubjects(catalog: { vms(): Iterable<Ruled> }): (of: Ruled) => Subject[] {
  let index: Map<string, Ruled[]> | undefined;
  function having(key: string): Ruled[] {
    if (index === undefined) {
      index = new Map();
      for (const one of catalog.vms())
        for (const its of [`name ${one.spec.name}`, ...groupsOf(one)]) append(index, its, one);
    }
    return index.get(key) ?? [];
  }
  return (of) => {
    const bound = new Set(of.spec.after?.flatMap((name) => having(`name ${name}`)));
    const groups = new Set(groupsOf(of));
    for (const group of groups) {
      const members = having(group);
      if (group.startsWith('separate') && !members.some(({ spec }) => spec.separateRequired))
        continue;
      for (const member of members) {
        if (member.vm !== of.vm) bound.add(member);
        for (const next of groupsOf(member)) groups.add(next);
      }
    }
    return [...bound].map(({ vm, spec }) => ({ kind: 'vm', name: spec.name, id: vm }));
  };
}
