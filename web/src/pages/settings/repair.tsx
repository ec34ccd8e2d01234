// The priority of repair, whether disks get partial replicas, and the controls for both.

import { repairPriorities, repairShares } from '../../../../src/model/settings/repair-priority.ts';
import { repairSharesText, repairText } from '../../../../src/model/text/repair-text.ts';
import type { RepairReply } from '../../../../src/schema/storage/repair.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { SelectField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { LoadedCard } from '../../components/states.tsx';
import { OnOff } from './on-off.tsx';

const route = 'PATCH /v1/cluster/repair';
const options = repairPriorities.map((value) => ({
  value,
  label: `${value}: ${repairSharesText(repairShares[value])}`,
}));

function PriorityDialog({ priority }: Pick<RepairReply, 'priority'>) {
  const [body, bind] = useForm({ priority });
  const save = async () =>
    toastDone(`The priority of repair is ${body.priority}`, await call(route, { body }));
  return (
    <Dialog title="Priority of repair" onSubmit={save}>
      <SelectField
        label="Share of busy devices and links"
        hint="Guests get the rest. The priority also applies to running repairs."
        options={options}
        {...bind('priority')}
      />
    </Dialog>
  );
}

const partialReplicas = {
  name: 'partial replicas',
  isPlural: true,
  route: 'PUT /v1/cluster/repair/partial-replicas',
  effects: {
    on: 'While a replica is away, new writes get a second copy on another host or device.',
    off: 'While a replica is away, new writes may have a single copy until it returns or is rebuilt.',
  },
} as const;

export function RepairPriority() {
  const resource = useResource('GET /v1/cluster/repair', { everyMs: 5000 });
  const { data } = resource;
  const edit = data && (
    <DialogButton needs={route} dialog={<PriorityDialog priority={data.priority} />}>
      Set priority
    </DialogButton>
  );
  return (
    <LoadedCard title="Repair" actions={edit} resource={resource}>
      {({ partialReplicas: isOn, ...status }) => (
        <Facts
          items={[
            ['Priority', `${status.priority}: ${repairSharesText(status)}`],
            ['Partial replicas', <OnOff {...partialReplicas} isOn={isOn} isDestructive={isOn} />],
            ['State', repairText(status)],
          ]}
        />
      )}
    </LoadedCard>
  );
}
