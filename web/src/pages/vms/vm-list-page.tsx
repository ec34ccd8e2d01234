// The list of VMs.

import { Monitor } from 'lucide-preact';
import type { VmReply } from '../../../../src/api/schema/vm.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { Card } from '../../components/card.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';

const columns: readonly Column<VmReply>[] = [
  { header: 'Name', cell: (vm) => vm.name, sortBy: (vm) => vm.name },
  { header: 'State', cell: (vm) => <Badge>{vm.power}</Badge> },
];

export function VmListPage() {
  const vms = useResource<VmReply[]>('/v1/vms');
  return (
    <Page title="VMs">
      <Loaded resource={vms}>
        {(rows) => (
          <Card flush>
            <Table
              label="VMs"
              columns={columns}
              rows={rows}
              rowKey={(vm) => vm.id}
              empty={<EmptyState icon={Monitor} title="No VMs yet" />}
            />
          </Card>
        )}
      </Loaded>
    </Page>
  );
}
