// The cluster address, and the dialog that sets or removes it.

import type { ClusterAddressReply } from '../../../../src/schema/cluster/address.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { TextField, useForm } from '../../components/fields.tsx';
import { LoadedCard, Notice } from '../../components/states.tsx';

function AddressDialog({ now }: { now: ClusterAddressReply }) {
  const [{ text }, bind] = useForm({ text: now.address ?? '' });
  const address = text.trim();
  const removes = address === '' && now.address !== null;
  const save = () =>
    removes
      ? call('DELETE /v1/cluster/address')
      : call('PUT /v1/cluster/address', { body: { address } });
  return (
    <Dialog title="Cluster address" submitLabel={removes ? 'Remove' : 'Save'} onSubmit={save}>
      <TextField
        label="Address"
        hint="A free address in the hosts' subnet, such as 192.0.2.10/24. Clear it to remove the address."
        requestKey="address"
        {...bind('text')}
      />
      {now.url !== null && new URL(now.url).origin === location.origin && (
        <Notice tone="warning" title="This page uses the present address.">
          After a change, log in at the new address or at a host's own.
        </Notice>
      )}
    </Dialog>
  );
}

function AddressFacts({ address, url, holder, hosts }: ClusterAddressReply) {
  if (address === null)
    return (
      <p class="muted">
        None is set. With a cluster address, this page carries on when its host fails.
      </p>
    );
  const ready = hosts.filter(({ name, problem }) => problem === null && name !== holder);
  return (
    <Facts
      items={[
        ['Address', url === null ? address : <a href={url}>{address}</a>],
        ['Held by', holder ?? 'No host'],
        ['Can take over', ready.map(({ name }) => name).join(', ') || 'No host'],
        ...hosts.flatMap(({ name, problem }) => (problem ? [[name, problem] as const] : [])),
      ]}
    />
  );
}

export function ClusterAddress() {
  const address = useResource('GET /v1/cluster/address', {});
  const { data } = address;
  const edit = data && (
    <DialogButton needs="PUT /v1/cluster/address" dialog={<AddressDialog now={data} />}>
      Set address
    </DialogButton>
  );
  return (
    <LoadedCard title="Cluster address" actions={edit} resource={address}>
      {(reply) => <AddressFacts {...reply} />}
    </LoadedCard>
  );
}
