// Which devices are encrypted, whether the cluster requires that, and what cannot leave the other devices.

import { encryptionWords, requirementText } from '../../../../src/model/storage/encryption.ts';
import type { EncryptionReply } from '../../../../src/schema/cluster/devices.ts';
import { call, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { confirmChange } from '../../components/outcome.tsx';
import { LoadedCard } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { plural } from '../../format.ts';

const route = 'PUT /v1/cluster/encryption';

const deviceColumns: readonly Column<EncryptionReply['devices'][number]>[] = [
  { header: 'Host', cell: ({ host }) => <a href={path`/hosts/${host}`}>{host}</a> },
  { header: 'Device', cell: ({ device }) => <span class="mono prewrap">{device}</span> },
  {
    header: 'Encryption',
    cell: ({ encryption, excluded }) => (
      <>
        <Badge tone={encryption === 'encrypted' ? 'good' : 'neutral'}>
          {encryptionWords[encryption]}
        </Badge>{' '}
        {excluded && <Badge tone="warning">Excluded</Badge>}
      </>
    ),
  },
  { header: 'Components', align: 'end', secondary: true, cell: ({ components }) => components },
  { header: 'Votes', align: 'end', secondary: true, cell: ({ votes }) => votes },
];

const blockedColumns: readonly Column<EncryptionReply['blocked'][number]>[] = [
  { header: 'Object', cell: ({ object }) => object },
  { header: 'Why it cannot move', width: '75%', cell: ({ problem }) => problem },
];

function askToRequire({ blocked }: EncryptionReply): void {
  const force = blocked.length > 0;
  const moves =
    'Replicas and votes move off all other devices while the guests run. Their old blocks stay on those drives until you erase them.';
  const stuck = ` ${plural(blocked.length, 'object')} cannot move now. New disks and snapshots may be refused until more devices are encrypted.`;
  confirmChange({
    title: 'Require encrypted devices?',
    body: force ? moves + stuck : moves,
    action: force ? 'Require anyway' : 'Require',
    isDestructive: force,
    run: () => call(route, { body: { required: true, force } }),
    done: 'Encrypted devices are required',
  });
}

function askToAllow(): void {
  confirmChange({
    title: 'Make encryption optional?',
    body: 'New disks, repair and balancing then also use devices that are not encrypted.',
    action: 'Make optional',
    isDestructive: true,
    run: () => call(route, { body: { required: false } }),
    done: 'Encrypted devices are optional',
  });
}

export function Encryption() {
  const resource = useResource('GET /v1/cluster/encryption', {});
  const { data } = resource;
  const isOfUse = data?.required || data?.devices.some((it) => it.encryption === 'encrypted');
  const toggle = data && (
    <Button
      needs={route}
      disabledReason={isOfUse ? null : 'No device is encrypted.'}
      onClick={() => (data.required ? askToAllow() : askToRequire(data))}
    >
      {data.required ? 'Make optional' : 'Require encryption'}
    </Button>
  );
  return (
    <LoadedCard title="Encryption at rest" actions={toggle} resource={resource}>
      {(status) => (
        <div class="stack">
          <p>
            {requirementText(status)}{' '}
            <span class="muted">A device is encrypted if its host has put it on dm-crypt.</span>
          </p>
          <Table
            label="Encryption of devices"
            columns={deviceColumns}
            rows={status.devices}
            rowKey={({ host, device }) => `${host} ${device}`}
            empty=""
          />
          {isOfUse && status.blocked.length > 0 && (
            <Table
              label="Objects that cannot move"
              columns={blockedColumns}
              rows={status.blocked}
              rowKey={({ object }) => object}
              empty=""
            />
          )}
        </div>
      )}
    </LoadedCard>
  );
}
