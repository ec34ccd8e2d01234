// What is slow or busy: the running VMs by their present load.

import { Gauge } from 'lucide-preact';
import { measureNames, measures, measureText } from '../../../../src/model/monitoring/busiest.ts';
import type { VmLoad } from '../../../../src/schema/monitoring/stats.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Card } from '../../components/card.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded } from '../../components/states.tsx';
import { type Column, fieldColumn } from '../../components/table.tsx';
import { WindowedTable } from '../../components/windowed-table.tsx';

const columns: readonly Column<VmLoad>[] = [
  { ...fieldColumn('VM', 'name', (name) => <a href={path`/vms/${name}`}>{name}</a>), width: '28%' },
  { ...fieldColumn('Host', 'host'), secondary: true },
  ...measureNames.map(
    (name): Column<VmLoad> => ({
      header: measures[name].title,
      cell: (vm) => measureText(name, vm) ?? '–',
      sortBy: (vm) => measures[name].of(vm) ?? -1,
      startsDescending: true,
      secondary: name !== 'cpu' && name !== 'latency',
    }),
  ),
];

export function LoadPage() {
  const load = useResource('GET /v1/cluster/load', { everyMs: 5000, when: () => false });
  return (
    <Page title="Busiest VMs">
      <p class="muted">
        Means of the last 10 seconds. The latency is that of reads, writes or flushes, whichever is
        highest.
      </p>
      <Card flush>
        <Loaded resource={load}>
          {({ vms }) =>
            vms.length === 0 ? (
              <EmptyState icon={Gauge} title="No running VM has been measured yet" />
            ) : (
              <WindowedTable
                label="Load of VMs"
                columns={columns}
                rows={vms}
                rowKey={({ vm, host }) => `${vm} ${host}`}
                firstSort={{ header: measures.latency.title, isDescending: true }}
              />
            )
          }
        </Loaded>
      </Card>
    </Page>
  );
}
