// The button that shows how long audit records stay, and the dialog that changes it.

import { lossText } from '../../../../src/model/irreversible.ts';
import {
  auditKeepText,
  auditLimits,
  keepDays,
} from '../../../../src/model/monitoring/audit-retention.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { NumberField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { Notice } from '../../components/states.tsx';

function RetentionDialog({ keepMs }: { keepMs: number }) {
  const [form, bind] = useForm({ days: String(keepDays(keepMs)) });
  const wantedMs = Number(form.days) * 86_400_000;
  async function save(): Promise<void> {
    const saved = await call('PUT /v1/cluster/audit-retention', { body: { keepMs: wantedMs } });
    toastDone(auditKeepText(saved.keepMs), saved);
  }
  return (
    <Dialog title="Audit log" isDestructive={wantedMs < keepMs} onSubmit={save}>
      <NumberField
        label="Keep audit records for (days)"
        hint="Other events stay for 90 days, and cannot displace audit records."
        min={keepDays(auditLimits.minKeepMs)}
        max={keepDays(auditLimits.maxKeepMs)}
        required
        {...bind('days')}
      />
      {wantedMs < keepMs && <Notice tone="warning">{lossText('cluster audit-retention')}</Notice>}
    </Dialog>
  );
}

export function RetentionButton() {
  const { data } = useResource('GET /v1/cluster/audit-retention', {
    when: ({ type }) => type === 'settings.changed',
  });
  if (data === undefined) return null;
  return (
    <DialogButton needs="PUT /v1/cluster/audit-retention" dialog={<RetentionDialog {...data} />}>
      Audit log: {keepDays(data.keepMs)} days
    </DialogButton>
  );
}
