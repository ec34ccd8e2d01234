// The buttons and dialogs that test and promote standby VMs, and demote others.

import { ArrowDownToLine, ArrowUpFromLine, MonitorCheck } from 'lucide-preact';
import { roundSize } from '../../../../src/model/quantities.ts';
import { forcedWarning, lossText, missingText } from '../../../../src/model/standby/loss-text.ts';
import type { PlanRequest } from '../../../../src/schema/standby/promotion.ts';
import type { StandbyReply } from '../../../../src/schema/standby/standbys.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import {
  type Bound,
  binder,
  CheckField,
  type Option,
  SelectField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { formatTime, plural } from '../../format.ts';
import { SalvageField } from '../backups/salvage-field.tsx';
import { HoldField, reportOutcomes } from '../vms/outcomes.tsx';

interface Props {
  readonly standbys: readonly StandbyReply[];
}

/** `vms` is `all`, `tag TAG` or `vm ID`. */
const everything = { vms: 'all', backup: '' };
type Choice = typeof everything;

function vmOptions(
  vms: readonly Pick<StandbyReply, 'vm' | 'name' | 'tags'>[],
  all: string,
): Option<string>[] {
  const tags = [...new Set(vms.flatMap((one) => one.tags))].sort();
  return [
    { value: 'all', label: all },
    ...tags.map((tag) => ({ value: `tag ${tag}`, label: `With the tag ${tag}` })),
    ...vms.map(({ vm, name }) => ({ value: `vm ${vm}`, label: name })),
  ];
}

function requestOf({ vms, backup }: Choice): PlanRequest {
  const [kind, value = ''] = vms.split(' ');
  if (kind === 'vm') return { vms: [value], ...(backup && { backup }) };
  return kind === 'tag' ? { tag: value } : { all: true };
}

function ChoiceFields({ standbys, value, onChange }: Props & Bound<Choice>) {
  const points = standbys.find(({ vm }) => value.vms === `vm ${vm}`)?.points ?? [];
  const earlier = points.map(({ backup, createdAt, lacks }) => ({
    value: backup,
    label: formatTime(createdAt) + (lacks ? ` (lacks ${roundSize(lacks.bytes)})` : ''),
  }));
  return (
    <>
      <SelectField
        label="VMs"
        options={vmOptions(standbys, 'All standby VMs')}
        value={value.vms}
        onChange={(vms) => onChange({ vms, backup: '' })}
      />
      <SelectField
        label="Recovery point"
        hint="For an earlier one, choose a single VM."
        options={[{ value: '', label: 'The newest' }, ...earlier.reverse()]}
        {...binder(value, onChange)('backup')}
      />
    </>
  );
}

const lackBlocks = (standbys: Props['standbys']): boolean =>
  standbys.some(({ points }) => points.some(({ lacks }) => lacks));

function TestDialog({ standbys }: Props) {
  const [{ choice, privateNetwork, bridge, hold, salvage }, bind] = useForm({
    choice: everything,
    privateNetwork: false,
    bridge: '',
    hold: '',
    salvage: false,
  });
  const network = privateNetwork ? { privateNetwork } : bridge && { bridge };
  const body = {
    ...requestOf(choice),
    ...network,
    ...(salvage && { salvage }),
    ...(hold && { holdMs: Number(hold) * 60_000 }),
  };
  const test = async (): Promise<void> =>
    reportOutcomes(await call('POST /v1/standbys/test', { body }), 'passed');
  return (
    <Dialog title="Test the failover" submitLabel="Test" onSubmit={test}>
      <p>Temporary copies boot in their start order, and are removed again.</p>
      <ChoiceFields standbys={standbys} {...bind('choice')} />
      <CheckField
        label="Private networks"
        hint="The copies keep their MAC and IP addresses, and reach only each other."
        {...bind('privateNetwork')}
      />
      {!privateNetwork && (
        <TextField
          label="Isolated bridge"
          placeholder="No network"
          hint="The copies reach each other on it. It must not lead to production."
          {...bind('bridge')}
        />
      )}
      {lackBlocks(standbys) && <SalvageField {...bind('salvage')} />}
      <HoldField {...bind('hold')} />
    </Dialog>
  );
}

async function askToPromote(body: PlanRequest, start: boolean, salvage: boolean): Promise<void> {
  const { vms: plans, missing } = await call('POST /v1/standbys/plan', { body });
  const isForced = plans.some(({ mode }) => mode === 'forced');
  const vms = plans.map(({ vm, mode }) => ({
    vm,
    force: mode === 'forced',
    ...(salvage && { salvage }),
    ...(body.backup && { backup: body.backup }),
  }));
  confirm({
    title: `Promote ${plural(plans.length, 'VM')}${isForced ? ' by force' : ''}?`,
    body: (
      <div class="stack">
        {plans.map(({ vm, name, mode, lossMs, createdAt, text, notes }) => (
          <p key={vm}>
            <strong>
              {name} {mode === 'impossible' ? 'cannot be promoted' : `loses ${lossText(lossMs)}`}
            </strong>
            : {text}.{createdAt !== null && ` Its data is of ${formatTime(createdAt)}.`}
            {notes.map((note) => ` ${note}.`)}
          </p>
        ))}
        {missing.map((one) => (
          <p key={one.origin}>
            <strong>{missingText(one)}</strong>
          </p>
        ))}
        {isForced && <p>{forcedWarning}</p>}
      </div>
    ),
    action: 'Promote',
    isDestructive: plans.some(({ lossMs }) => lossMs !== 0),
    ...(isForced && { typeToConfirm: 'force' }),
    run: async () =>
      reportOutcomes(await call('POST /v1/standbys/promote', { body: { vms, start } }), 'promoted'),
  });
}

function PromoteDialog({ standbys }: Props) {
  const [{ choice, start, salvage }, bind] = useForm({
    choice: everything,
    start: true,
    salvage: false,
  });
  return (
    <Dialog
      title="Promote standby VMs"
      submitLabel="Continue"
      onSubmit={() => askToPromote(requestOf(choice), start, salvage)}
    >
      <p>They become ordinary VMs of this cluster. The next step says what would be lost.</p>
      <ChoiceFields standbys={standbys} {...bind('choice')} />
      {lackBlocks(standbys) && <SalvageField {...bind('salvage')} />}
      <CheckField label="Start them in order" {...bind('start')} />
    </Dialog>
  );
}

function DemoteDialog() {
  const [{ vms, repository }, bind] = useForm({ vms: '', repository: '' });
  const all = (useResource('GET /v1/vms', {}).data ?? []).map(({ id, name, spec }) => ({
    vm: id,
    name,
    tags: spec.tags ?? [],
  }));
  const body = { ...requestOf({ vms, backup: '' }), ...(repository && { repository }) };
  return (
    <Dialog
      title="Demote VMs for a switchover"
      submitLabel="Shut down and demote"
      isDestructive
      disabledReason={vms === '' ? 'Choose the VMs first.' : null}
      onSubmit={async () =>
        reportOutcomes(await call('POST /v1/standbys/demote', { body }), 'demoted')
      }
    >
      <p>
        They are shut down, get a last backup, and become standby VMs. Then promote them in the
        other cluster, or here to call it off.
      </p>
      <SelectField
        label="VMs"
        options={[
          { value: '', label: 'Choose', disabled: true },
          ...vmOptions(all, 'All VMs with backups'),
        ]}
        {...bind('vms')}
      />
      <TextField label="Repository" placeholder="That of their backups" {...bind('repository')} />
    </Dialog>
  );
}

export function PromotionButtons({ standbys }: Props) {
  const disabledReason = standbys.length === 0 ? 'There are no standby VMs.' : null;
  return (
    <>
      <DialogButton
        needs="POST /v1/standbys/test"
        icon={MonitorCheck}
        disabledReason={disabledReason}
        dialog={<TestDialog standbys={standbys} />}
      >
        Test
      </DialogButton>
      <DialogButton
        needs="POST /v1/standbys/promote"
        icon={ArrowUpFromLine}
        disabledReason={disabledReason}
        dialog={<PromoteDialog standbys={standbys} />}
      >
        Promote
      </DialogButton>
      <DialogButton
        needs="POST /v1/standbys/demote"
        icon={ArrowDownToLine}
        dialog={<DemoteDialog />}
      >
        Demote
      </DialogButton>
    </>
  );
}
