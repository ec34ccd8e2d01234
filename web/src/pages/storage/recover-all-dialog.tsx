// Lists the VMs whose votes are lost, and creates a copy of each.

import { useEffect, useState } from 'preact/hooks';
import { nothingLost, outcomeLines } from '../../../../src/model/text/recovery-text.ts';
import type { RecoverAllRequestBody, RecoverAllResult } from '../../../../src/schema/vm/recover.ts';
import { call } from '../../api/client.ts';
import { resultOf } from '../../api/task.ts';
import { Dialog, openDialog } from '../../components/dialog.tsx';
import { CheckField, useForm } from '../../components/fields.tsx';
import { toast, toastError } from '../../components/toast.tsx';
import { plural } from '../../format.ts';

const begin = (body: RecoverAllRequestBody) => call('POST /v1/cluster/recover', { body });

function Outcomes({ vms }: RecoverAllResult) {
  if (vms.length === 0) return <p>{nothingLost}</p>;
  return (
    <>
      <table class="table">
        <thead>
          <tr>
            <th>VM</th>
            <th>Copy</th>
            <th>Result</th>
          </tr>
        </thead>
        <tbody>
          {vms.map(({ vm, name, newName, outcome }) => (
            <tr key={vm}>
              <td>{name}</td>
              <td>{newName}</td>
              <td>{outcome}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {outcomeLines(vms).map((line) => (
        <p key={line}>{line}</p>
      ))}
    </>
  );
}

function report(result: RecoverAllResult): void {
  const count = result.vms.filter(({ outcome }) => outcome === 'recovered').length;
  openDialog(
    <Dialog title={`Recovered ${count} of ${plural(result.vms.length, 'VM')}`}>
      <Outcomes {...result} />
      <p>The copies are powered off. Start and check each one, and then remove its original.</p>
    </Dialog>,
  );
}

export function RecoverAllDialog({ onClose }: { onClose: () => void }) {
  const [plan, setPlan] = useState<RecoverAllResult | Error | null>(null);
  const [body, bind] = useForm({ acceptDataLoss: false });
  useEffect(() => void begin({ dryRun: true }).then(resultOf).then(setPlan, setPlan), []);
  async function recover(): Promise<void> {
    resultOf(await begin(body)).then(report, toastError);
    toast('The recovery has begun', 'good', 'Tasks shows its progress.');
  }
  const vms = plan === null || plan instanceof Error ? null : plan.vms;
  const obstacle = vms?.some(({ outcome }) => outcome === 'recoverable')
    ? null
    : 'There is nothing to recover.';
  return (
    <Dialog
      title="Recover the VMs whose votes are lost"
      submitLabel="Recover"
      disabledReason={obstacle ?? (body.acceptDataLoss ? null : 'Accept the possible loss first.')}
      onSubmit={recover}
      onClose={onClose}
    >
      {vms ? (
        <Outcomes vms={vms} />
      ) : (
        <p>{plan instanceof Error ? plan.message : 'Examining the replicas…'}</p>
      )}
      <p>This copies what survives of each VM into a new one, and only reads the originals.</p>
      <CheckField label="I accept that the copies may lack writes" {...bind('acceptDataLoss')} />
    </Dialog>
  );
}
