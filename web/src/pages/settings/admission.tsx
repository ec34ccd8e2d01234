// Admission control: the memory that is kept free for failovers.

import type { AdmissionReply } from '../../../../src/schema/cluster/capacity.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { NumberField, SelectField, useForm } from '../../components/fields.tsx';
import { LoadedCard, Notice } from '../../components/states.tsx';
import { plural } from '../../format.ts';

const actions = { warn: 'Gets a warning', refuse: 'Is refused' };
const actionLabel = 'A start that would use the reserve';

function ReserveDialog({ reserve }: Pick<AdmissionReply, 'reserve'>) {
  const [{ failures, action }, bind] = useForm({
    failures: `${reserve?.hostFailures ?? 1}`,
    action: reserve?.action ?? 'warn',
  });
  const hostFailures = Number(failures);
  const save = () =>
    call('PATCH /v1/cluster/admission', {
      body: { hostFailures, ...(hostFailures > 0 && { action }) },
    });
  return (
    <Dialog title="Admission control" onSubmit={save}>
      <NumberField
        label="Host failures to keep memory for"
        hint="0 turns admission control off."
        min={0}
        required
        {...bind('failures')}
      />
      {hostFailures > 0 && (
        <SelectField label={actionLabel} options={actions} {...bind('action')} />
      )}
    </Dialog>
  );
}

export function Admission() {
  const admission = useResource('GET /v1/cluster/admission', {});
  const { data } = admission;
  const edit = data && (
    <DialogButton
      needs="PATCH /v1/cluster/admission"
      dialog={<ReserveDialog reserve={data.reserve} />}
    >
      Set reserve
    </DialogButton>
  );
  return (
    <LoadedCard title="Admission control" actions={edit} resource={admission}>
      {({ reserve, problem }) => (
        <div class="stack">
          <Facts
            items={[
              [
                'Reserve',
                reserve
                  ? `Memory for ${plural(reserve.hostFailures, 'host failure')}`
                  : 'None: VMs may take the memory that a failover needs',
              ],
              reserve !== null && [actionLabel, actions[reserve.action]],
            ]}
          />
          {problem !== null && (
            <Notice tone="warning" title="The reserve is broken">
              {problem}
            </Notice>
          )}
        </div>
      )}
    </LoadedCard>
  );
}
