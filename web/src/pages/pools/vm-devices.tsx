// A VM's PCI and USB devices: the pools that it names, and what its guest has got of them.

import { Pencil } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { busNames, idsText } from '../../../../src/model/passthrough/pool.ts';
import { type DeviceRequest, requestsOf } from '../../../../src/model/passthrough/requests.ts';
import type { DevicePoolReply } from '../../../../src/schema/cluster/device-pools.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { badge, type Word } from '../../components/badge.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { EmptyState, Loaded } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { useCardContext } from '../firewall/card/card-context.ts';
import { reportChange } from '../vms/change-report.ts';
import { Costs, RequestFields } from './request-fields.tsx';
import { type RequestRow, requestChanges, requestRows } from './request-words.ts';

const states: Readonly<Record<RequestRow['state'], Word>> = {
  off: ['Chosen at the start', 'neutral'],
  passed: ['Passed', 'good'],
  pulled: ['Pulled out', 'warning'],
  lacking: ['Runs without it', 'warning'],
  pending: ['From the next start', 'info'],
  leaving: ['Until the guest stops', 'info'],
};

function EditDevicesDialog({ vm }: { vm: VmReply }) {
  const [seen] = useState(() => requestsOf(vm.spec));
  const [requests, setRequests] = useState<readonly DeviceRequest[]>(seen);
  const pools = useResource('GET /v1/device-pools', {});
  const { project } = useCardContext(vm.spec.project ?? '', vm, { needsGroups: false });
  async function save(): Promise<void> {
    const body = requestChanges(seen, requests);
    if (Object.keys(body).length === 0) return;
    const { spec } = await call('GET /v1/vms/:vm', { vm: vm.id });
    if (Object.keys(requestChanges(seen, requestsOf(spec))).some((bus) => bus in body))
      throw new Error(
        'Someone else has changed these devices, so nothing was saved. Open the dialog again.',
      );
    const changed = await call('PATCH /v1/vms/:vm', { vm: vm.id, body });
    reportChange(`Changed the PCI and USB devices of ${vm.name}`, changed);
  }
  return (
    <Dialog title={`PCI and USB devices of ${vm.name}`} onSubmit={save}>
      <Loaded resource={pools}>
        {(loaded) => (
          <>
            <RequestFields
              pools={loaded}
              project={project}
              value={requests}
              onChange={setRequests}
            />
            {vm.power !== 'off' && (
              <p class="muted">
                USB devices are plugged and unplugged at once. A change of PCI devices waits for the
                next start.
              </p>
            )}
            <Costs requests={requests} pools={loaded} vm={vm} />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

function columnsFor(vm: VmReply, pools: readonly DevicePoolReply[] | undefined) {
  const poolOf = ({ pool }: RequestRow) => pools?.find(({ name }) => name === pool);
  const columns: readonly Column<RequestRow>[] = [
    {
      header: 'Pool',
      width: '20%',
      cell: (row) => (
        <>
          {poolOf(row) ? <a href={path`/pools/${row.pool}`}>{row.pool}</a> : row.pool}
          <p class="muted">
            {busNames[row.bus]}
            {row.isOptional && ', optional'}
            {pools && !poolOf(row) && ', pool not available'}
          </p>
        </>
      ),
    },
    { header: 'State', width: '20%', cell: ({ state }) => badge(states[state]) },
    {
      header: 'Device',
      cell(row) {
        if (row.address === null) return <span class="muted">None</span>;
        const member = poolOf(row)?.devices.find(
          ({ host, address }) => host === vm.host && address === row.address,
        );
        return (
          <>
            <span class="mono">{row.address}</span> of {vm.host}
            {member && <p class="muted device-text">{`${member.name} (${idsText(member)})`}</p>}
          </>
        );
      },
    },
  ];
  return columns;
}

export function VmDevices({ vm }: { vm: VmReply }) {
  const rows = requestRows(vm).map((row, at) => ({ ...row, at }));
  const pools = useResource('GET /v1/device-pools', { isEnabled: rows.length > 0 }).data;
  const edit = (
    <DialogButton icon={Pencil} needs="PATCH /v1/vms/:vm" dialog={<EditDevicesDialog vm={vm} />}>
      Edit devices
    </DialogButton>
  );
  return (
    <TableCard<(typeof rows)[number]>
      title="PCI and USB devices"
      actions={edit}
      columns={columnsFor(vm, pools)}
      rows={rows}
      rowKey={({ at }) => `${at}`}
      empty={<EmptyState title="No PCI or USB devices" />}
    />
  );
}
