// The device pools, or one of them: their PCI and USB devices by host, and their VMs.

import './pools.css';
import { Pencil, Plus, Trash2, Usb } from 'lucide-preact';
import { useLocation, useRoute } from 'preact-iso';
import { busNames, idsText, type MemberState } from '../../../../src/model/passthrough/pool.ts';
import type { DevicePoolReply } from '../../../../src/schema/cluster/device-pools.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { isMember } from '../../api/session.ts';
import { badge, type Word } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { CreateButton, DialogButton } from '../../components/dialog-button.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import {
  askToRemoveMember,
  askToRemovePool,
  ChooseDeviceDialog,
  PoolDialog,
} from './pool-dialogs.tsx';
import { freeText } from './request-fields.tsx';

type Member = DevicePoolReply['devices'][number];

const states: Readonly<Record<MemberState, Word>> = {
  free: ['Free', 'good'],
  used: ['Used', 'info'],
  missing: ['Missing', 'danger'],
  replaced: ['Replaced', 'danger'],
  blocked: ['Blocked', 'warning'],
  unknown: ['Unknown', 'neutral'],
};

const vmLink = ({ name }: { name: string }) => <a href={path`/vms/${name}/hardware`}>{name}</a>;

function State({ host, state, usedBy, problem }: Member) {
  const note = state === 'unknown' ? `${host} does not answer` : problem;
  return (
    <>
      {badge(states[state])} {usedBy && <>by {vmLink(usedBy)}</>}
      {note && <p class="muted device-text">{note}</p>}
    </>
  );
}

function columnsOf(pool: DevicePoolReply): Column<Member>[] {
  const remove: Column<Member> = {
    header: 'Actions',
    align: 'end',
    width: '10%',
    cell: (member) => (
      <Button
        icon={Trash2}
        needs="DELETE /v1/device-pools/:pool/devices/:host/:address"
        label={`Remove ${member.address} of ${member.host}`}
        onClick={() => askToRemoveMember(pool, member)}
      />
    ),
  };
  return [
    {
      header: 'Host and address',
      width: '20%',
      sortBy: ({ host }) => host,
      cell: ({ host, address }) => (
        <>
          {isMember() ? host : <a href={path`/hosts/${host}`}>{host}</a>}
          <p class="mono">{address}</p>
        </>
      ),
    },
    {
      header: 'Device',
      width: '35%',
      secondary: true,
      cell: (member) => (
        <div class="device-text">
          {member.name}
          <p class="muted">{[idsText(member), member.serial].filter(Boolean).join(', serial ')}</p>
        </div>
      ),
    },
    { header: 'State', sortBy: ({ state }) => state, cell: State },
    ...(isMember() ? [] : [remove]),
  ];
}

function Actions({ pool }: { pool: DevicePoolReply }) {
  const { route } = useLocation();
  return (
    <>
      <DialogButton
        icon={Plus}
        needs="POST /v1/device-pools/:pool/devices"
        dialog={<ChooseDeviceDialog pool={pool} />}
      >
        Add device
      </DialogButton>
      <DialogButton
        icon={Pencil}
        label={`Edit ${pool.name}`}
        needs="PATCH /v1/device-pools/:pool"
        dialog={<PoolDialog pool={pool} />}
      />
      <Button
        icon={Trash2}
        label={`Remove ${pool.name}`}
        needs="DELETE /v1/device-pools/:pool"
        disabledReason={pool.vms.length > 0 ? 'Take it from its VMs first.' : null}
        onClick={() => askToRemovePool(pool.name, () => route('/pools', true))}
      />
    </>
  );
}

function Pool({ pool }: { pool: DevicePoolReply }) {
  const { name, bus, description, devices, vms } = pool;
  const used = devices.filter(({ state }) => state === 'used').length;
  return (
    <Card flush title={name} actions={!isMember() && <Actions pool={pool} />}>
      <div class="card-body pool-facts">
        <Facts
          items={[
            description !== '' && ['Description', <span class="device-text">{description}</span>],
            [
              `${busNames[bus]} devices`,
              devices.length > 0 ? `${freeText(pool)}, ${used} used` : 'None yet',
            ],
            [
              isMember() ? 'Your VMs' : 'VMs',
              vms.length === 0 ? 'None' : vms.map((vm, at) => [at > 0 && ', ', vmLink(vm)]),
            ],
          ]}
        />
      </div>
      <Table
        label={`Devices of ${name}`}
        columns={columnsOf(pool)}
        rows={devices}
        rowKey={({ host, address, serial }) => `${host} ${address} ${serial}`}
        empty={null}
      />
    </Card>
  );
}

export function PoolsPage() {
  const { pool: only } = useRoute().params;
  const resource = useResource('GET /v1/device-pools', {});
  const create = (
    <CreateButton needs="POST /v1/device-pools" dialog={<PoolDialog />}>
      Create pool
    </CreateButton>
  );
  const empty = (
    <EmptyState icon={Usb} title={only ? 'There is no such device pool.' : 'No device pools'}>
      {isMember()
        ? 'An admin chooses the pools that your projects may use.'
        : 'Create a pool, add a device of each host, and give the pool to a VM on its tab Hardware.'}
    </EmptyState>
  );
  return (
    <Page
      title={only ? `Device pool ${only}` : 'Device pools'}
      subtitle="A VM names a pool, and gets one of its PCI or USB devices on the host where it starts."
      {...(only ? { parent: { label: 'Device pools', href: '/pools' } } : { actions: create })}
    >
      <Loaded resource={resource}>
        {(pools) => {
          const shown = pools.filter(({ name }) => !only || name === only);
          if (shown.length === 0) return <Card>{empty}</Card>;
          return shown.map((pool) => <Pool key={pool.name} pool={pool} />);
        }}
      </Loaded>
    </Page>
  );
}
