// The columns of the list of VMs.

import { roundSize } from '../../../../../src/model/quantities.ts';
import { addressesOf, isDown } from '../../../../../src/model/vm/vm-words.ts';
import type { ClusterLoadReply } from '../../../../../src/schema/monitoring/stats.ts';
import type { UsedSpaceReply } from '../../../../../src/schema/storage/used-space.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { path } from '../../../api/client.ts';
import { badge, type Word } from '../../../components/badge.tsx';
import { Progress } from '../../../components/progress.tsx';
import type { Column } from '../../../components/table.tsx';
import { plural } from '../../../format.ts';
import { LastBackup } from '../../backups/backup-ages.tsx';
import { usedColumn } from '../../storage/used-columns.tsx';
import { RemovalLock } from '../removal-lock.tsx';
import { safetyOf, stateOf } from '../vm-state.tsx';
import { gravityOf } from './troubles.tsx';

/** Other pages search the addresses that the list shows. */
export { addressesOf };

/** The gravest first. */
const rankOf = (word: Word): string => `${9 - gravityOf(word)} ${word[0]}`;

function Addresses({ vm }: { vm: VmReply }) {
  const addresses = addressesOf(vm);
  return (
    <span class={vm.addresses.length === 0 ? 'muted' : undefined} title={addresses.join('\n')}>
      {addresses[0] ?? '–'}
      {addresses.length > 1 && <small class="muted"> +{addresses.length - 1}</small>}
    </span>
  );
}

const leading: readonly Column<VmReply>[] = [
  {
    header: 'Name',
    cell: (vm) => (
      <>
        <RemovalLock vm={vm} isBrief />
        <a href={path`/vms/${vm.name}`} title={vm.name}>
          {vm.name}
        </a>
        <small class="muted vm-tags" title={vm.spec.tags?.join(', ')}>
          {[
            vm.spec.share && 'file share',
            vm.spec.project && `project:${vm.spec.project}`,
            ...(vm.spec.tags ?? []),
          ]
            .filter(Boolean)
            .join(', ')}
        </small>
      </>
    ),
    sortBy: (vm) => vm.name,
  },
  {
    header: 'State',
    cell: (vm) => badge(stateOf(vm)),
    sortBy: (vm) => rankOf(stateOf(vm)),
    width: 'var(--word-column)',
  },
  {
    header: 'Host',
    cell: (vm) =>
      isDown(vm) && vm.host !== null ? <span class="muted">was {vm.host}</span> : (vm.host ?? '–'),
    sortBy: (vm) => vm.host ?? '',
    secondary: true,
    width: '7%',
  },
  {
    header: 'Address',
    cell: (vm) => <Addresses vm={vm} />,
    sortBy: (vm) => addressesOf(vm)[0] ?? '',
    secondary: true,
    width: '12%',
  },
];

const trailing: readonly Column<VmReply>[] = [
  {
    header: 'Protection',
    cell: (vm) => badge(safetyOf(vm)),
    sortBy: (vm) => rankOf(safetyOf(vm)),
    width: 'var(--word-column)',
  },
  {
    header: 'Last backup',
    cell: (vm) => (
      <small>
        <LastBackup vm={vm} isBrief />
      </small>
    ),
    sortBy: (vm) => vm.backups?.lastGoodAt ?? 0,
    secondary: true,
    width: '11%',
  },
];

export function vmColumns(
  load: ClusterLoadReply | undefined,
  space: UsedSpaceReply | undefined,
): Column<VmReply>[] {
  const spaces = new Map(space?.vms.map((one) => [one.vm, one]));
  const used = {
    ...usedColumn((vm: VmReply) => spaces.get(vm.id)),
    secondary: true,
    width: '76px',
  };
  const samples = new Map(load?.vms.map((sample) => [sample.vm, sample]));
  const sampleOf = (vm: VmReply) =>
    vm.power === 'off' || isDown(vm) ? undefined : samples.get(vm.id);
  const cpu: Column<VmReply> = {
    header: 'CPU',
    cell(vm) {
      const percent = sampleOf(vm)?.cpuPercent ?? null;
      if (percent === null) return <small class="muted">{plural(vm.spec.cpus, 'vCPU')}</small>;
      const text = `${Math.round(percent)}% of ${vm.spec.cpus}`;
      return <Progress label={`CPU load of ${vm.name}`} fraction={percent / 100} text={text} />;
    },
    sortBy: (vm) => sampleOf(vm)?.cpuPercent ?? -1,
    secondary: true,
    width: '88px',
  };
  const memory: Column<VmReply> = {
    header: 'Memory',
    cell(vm) {
      const { memoryUsedBytes: used = 0, memoryTotalBytes: total } = sampleOf(vm) ?? {};
      const size = roundSize(vm.spec.memoryBytes);
      if (total === undefined) return <small class="muted">{size}</small>;
      return <Progress label={`Used memory of ${vm.name}`} fraction={used / total} text={size} />;
    },
    sortBy: (vm) => vm.spec.memoryBytes,
    secondary: true,
    width: '80px',
  };
  return [...leading, cpu, memory, used, ...trailing];
}

/** "Select all" means `shown`, the VMs that match the search. */
export function selectionColumn(
  shown: readonly VmReply[],
  ids: ReadonlySet<string>,
  onChange: (ids: ReadonlySet<string>) => void,
): Column<VmReply> {
  const checkbox = (label: string, vms: readonly VmReply[]) => {
    const count = vms.filter(({ id }) => ids.has(id)).length;
    const isAll = count === vms.length;
    function toggle(): void {
      const changed = new Set(ids);
      for (const { id } of vms) changed[isAll ? 'delete' : 'add'](id);
      onChange(changed);
    }
    return (
      <input
        type="checkbox"
        aria-label={label}
        checked={isAll}
        indeterminate={count > 0 && !isAll}
        onChange={toggle}
      />
    );
  };
  return {
    header: 'Selected',
    headerControl: checkbox('Select all', shown),
    cell: (vm) => checkbox(`Select ${vm.name}`, [vm]),
    width: '40px',
  };
}
