// The replicas on adopted drives that no disk uses. The card shows only while there are any.

import { roundSize } from '../../../../src/model/quantities.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import type { FoundReplicaReply } from '../../../../src/schema/storage/found.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { CheckField, useForm } from '../../components/fields.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { RecoverDialog } from './recover-dialog.tsx';

const discardRoute = 'POST /v1/hosts/:host/found-replicas/discard';

function DiscardDialog({ host, vm, vmName, state }: FoundReplicaReply) {
  const [{ force }, bind] = useForm({ force: false });
  return (
    <Dialog
      title={`Discard found replicas on ${host}?`}
      submitLabel="Discard"
      isDestructive
      disabledReason={state === 'spare' || force ? null : 'This replica is not spare.'}
      onSubmit={() => call(discardRoute, { host, body: { ...(vm && { vm }), force } })}
    >
      <p>
        {host} deletes its spare found replicas of {vmName ?? vm ?? 'all VMs'}. A replica is spare
        if its disk is healthy or was removed.
      </p>
      <CheckField
        label="Also those that are not spare"
        hint="They may be the last copy of their data. This cannot be undone."
        {...bind('force')}
      />
    </Dialog>
  );
}

function Actions(one: FoundReplicaReply) {
  return (
    <>
      {one.state === 'needed' && one.vm !== null && (
        <DialogButton needs="POST /v1/vms/:vm/recover" dialog={<RecoverDialog vm={one.vm} />}>
          Recover
        </DialogButton>
      )}{' '}
      <DialogButton needs={discardRoute} dialog={<DiscardDialog {...one} />}>
        Discard
      </DialogButton>
    </>
  );
}

const columns: readonly Column<FoundReplicaReply>[] = [
  { header: 'Disk', cell: (it) => (it.vmName ? `${it.vmName}/${it.disk}` : it.component) },
  { header: 'Host', cell: ({ host }) => host },
  { header: 'Device', cell: ({ device }) => device, secondary: true },
  { header: 'Used', cell: ({ usedBytes }) => roundSize(usedBytes), align: 'end' },
  { header: 'State', cell: ({ state }) => capitalised(state) },
  { header: 'Note', cell: ({ obstacle }) => obstacle, secondary: true },
  { header: 'Actions', cell: (one) => <Actions {...one} />, align: 'end' },
];

export function FoundReplicas() {
  const { data = [] } = useResource('GET /v1/found-replicas', {});
  if (data.length === 0) return null;
  return (
    <TableCard
      title="Found replicas"
      columns={columns}
      rows={data}
      rowKey={(it) => [it.host, it.device, it.formerStore, it.component].join()}
    />
  );
}
