// The list of VMs as the rows of a CSV file.

import { sum } from '../../../../../src/model/primitives/totals.ts';
import { addressesOf } from '../../../../../src/model/vm/vm-words.ts';
import { type CsvValue, csvTime } from '../../../../../src/report/csv-rows.ts';
import type { UsedSpaceReply } from '../../../../../src/schema/storage/used-space.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { safetyOf, stateOf } from '../vm-state.tsx';

export function vmRows(vms: readonly VmReply[], space: UsedSpaceReply | undefined): CsvValue[][] {
  const spaces = new Map(space?.vms.map((one) => [one.vm, one]));
  const columns: Record<string, (vm: VmReply) => CsvValue | undefined> = {
    NAME: ({ name }) => name,
    PROJECT: ({ spec }) => spec.project,
    STATE: (vm) => stateOf(vm)[0],
    HOST: ({ host }) => host,
    PROTECTION: (vm) => safetyOf(vm)[0],
    VCPUS: ({ spec }) => spec.cpus,
    'MEMORY (bytes)': ({ spec }) => spec.memoryBytes,
    'DISKS (bytes)': ({ spec }) =>
      sum(spec.disks.map((disk) => ('path' in disk || 'media' in disk ? 0 : disk.sizeBytes))),
    'USED (bytes)': ({ id }) => spaces.get(id)?.usedBytes,
    'GROWTH (bytes)': ({ id }) => spaces.get(id)?.growthBytes,
    ADDRESSES: (vm) => addressesOf(vm).join(','),
    'LAST BACKUP (UTC)': ({ backups }) => csvTime(backups?.lastGoodAt),
    TAGS: ({ spec }) => spec.tags?.join(','),
    DESCRIPTION: ({ spec }) => spec.description,
  };
  const rows = vms.map((vm) => Object.values(columns).map((valueOf) => valueOf(vm) ?? null));
  return [Object.keys(columns), ...rows];
}
