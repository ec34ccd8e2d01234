// Admission control: the memory that is kept free for failovers.

import { reserveText } from '../../../../src/model/ha/capacity.ts';
import type { AdmissionReply } from '../../../../src/schema/cluster/capacity.ts';
import { call } from '../../api/client.ts';
import { cluster } from '../../api/live.ts';
import { useResource } from '../../api/resource.ts';
import { Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { CheckField, NumberField, SelectField, useForm } from '../../components/fields.tsx';
import { LoadedCard, Notice } from '../../components/states.tsx';

const actions = { warn: 'Gets a warning', refuse: 'Is refused' };
const actionLabel = 'A start that would use the reserve';

function ReserveDialog({ reserve }: Pick<AdmissionReply, 'reserve'>) {
  const [{ failures, siteFailure, action }, bind] = useForm({
    failures: `${reserve?.hostFailures ?? 1}`,
    siteFailure: reserve?.siteFailure === true,
    action: reserve?.action ?? 'warn',
  });
  const hasSites = reserve?.siteFailure || cluster.value?.hosts.some(({ site }) => site !== null);
  const hostFailures = Number(failures);
  const save = () =>
    call('PATCH /v1/cluster/admission', {
      body: { hostFailures, ...(hostFailures > 0 && { action, ...(hasSites && { siteFailure }) }) },
    });
  return (
    <Dialog title="Admission control" onSubmit={save}>
      <NumberField
        label="Host failures to keep memory for"
        hint="0 turns admission control off."
        min={0}
        required
        requestKey="hostFailures"
        {...bind('failures')}
      />
      {hostFailures > 0 && hasSites && (
        <CheckField
          label="Also keep memory for the loss of any one site"
          {...bind('siteFailure')}
        />
      )}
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
                  ? `Memory for ${reserveText(reserve)}`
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
