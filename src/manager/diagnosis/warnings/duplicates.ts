// Reports VMs that share a UUID, a MAC address or an IP address. Hosts that could not reach each other may both have given it out.

import { vmSubject } from '../../../model/facts/subject.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import { flatMapOf, forEachOf, type Work } from '../../../ports/slices.ts';
import type { StorageCatalog } from '../../../storage/api/storage.ts';
import {
  addressValuesOf,
  isAddressValue,
  readAddressValue,
} from '../../services/identity/addresses.ts';
import { identityOf, identityText, isMac } from '../../services/identity/identity.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { firstFew } from './vms.ts';

type Catalog = Pick<StorageCatalog, 'vm'>;

const code = 'vm-duplicate-identity';

export function* duplicateWarnings(storage: Catalog, vms: readonly VmInfo[]): Work<Warning[]> {
  const owners = new Map<string, VmInfo>();
  const warnings: Warning[] = [];
  yield* forEachOf(vms, (vm) => {
    for (const value of valuesOf(vm, storage)) {
      const owner = owners.get(value);
      if (owner === undefined) owners.set(value, vm);
      else warnings.push(warningOf(value, owner, vm));
    }
  });
  return firstFew(code, [...warnings, ...(yield* addressWarnings(vms))]);
}

/** Two ranges are apart, or one contains the other. So in this order, a range can lie only in the last outer one. */
function* addressWarnings(vms: readonly VmInfo[]): Work<Warning[]> {
  const all = yield* flatMapOf(vms, (vm) =>
    addressValuesOf(vm.spec).flatMap((value) => {
      const read = readAddressValue(value);
      return read
        ? { vm, value, ...read.range, space: `${read.network} ${read.range.version}` }
        : [];
    }),
  );
  all.sort((a, b) => Number(a.first - b.first) || a.prefixLength - b.prefixLength);
  const outers = new Map<string, (typeof all)[number]>();
  return yield* flatMapOf(all, (one) => {
    const outer = outers.get(one.space);
    if (outer && one.first <= outer.last)
      return outer.vm === one.vm ? [] : [warningOf(one.value, outer.vm, one.vm)];
    outers.set(one.space, one);
    return [];
  });
}

function valuesOf({ id, spec, pending }: VmInfo, storage: Catalog): Iterable<string> {
  const active = pending.length === 0 ? undefined : storage.vm(id)?.activeSpec;
  if (active === undefined) return identityOf(spec, id);
  return new Set([...identityOf(spec, id), ...identityOf(active, id)]);
}

function warningOf(value: string, a: VmInfo, b: VmInfo): Warning {
  const names = (a.name === b.name ? [a.id, b.id] : [a.name, b.name]).sort();
  const option = isMac(value) ? '--nic nicN,mac=MAC' : '--uuid UUID';
  return warning(
    code,
    `VMs ${names.join(' and ')} have the same ${identityText(value)}`,
    isAddressValue(value)
      ? 'Give one of them another with `holdfast vm set NAME --set-nic nicN,ip=ADDRESS`.'
      : `Remove one of them, or change it with \`holdfast vm set NAME ${option}\` and restart it.`,
    vmSubject(a),
    vmSubject(b),
  );
}
