// Finds the VM that each row of another sheet belongs to. Names are not unique, and ids are so only within a vCenter.

import { append } from '../../model/primitives/multimap.ts';
import type { Row } from './sheet.ts';

const keys = ['id', 'uuid', 'vm'] as const;
const tieBreakers = [
  'uuid',
  'vm',
  'datacenter',
  'cluster',
  'host',
  'placeholder',
  'power',
] as const;

export function mayShareVcenter(a: Row, b: Row): boolean {
  const [one, other] = [a.text('vcenter'), b.text('vcenter')];
  return one === '' || other === '' || one === other;
}

/** Keyed by the row of vInfo. A row that fits no VM, or several, is only counted. */
export function joined(vms: readonly Row[], rows: readonly Row[]) {
  const indexes = keys.map((key) => {
    const index = new Map<string, Row[]>();
    for (const vm of vms) if (vm.text(key) !== '') append(index, vm.text(key), vm);
    return { key, index };
  });
  const byVm = new Map<Row, Row[]>();
  let strays = 0;
  for (const row of rows) {
    const best = indexes.find(({ key, index }) => index.size > 0 && row.text(key) !== '');
    let owners = (best?.index.get(row.text(best.key)) ?? []).filter((vm) =>
      mayShareVcenter(vm, row),
    );
    for (const key of owners.length > 1 ? tieBreakers : []) {
      const alike = owners.filter((vm) => vm.text(key) === row.text(key));
      if (alike.length > 0 && row.text(key) !== '') owners = alike;
    }
    if (owners[0] === undefined || owners.length > 1) strays += 1;
    else append(byVm, owners[0], row);
  }
  return { byVm, strays };
}
