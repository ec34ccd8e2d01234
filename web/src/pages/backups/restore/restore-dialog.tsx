// Restores one backup, as a new VM or over the disks of an existing one. It closes once the task has begun.

import { lackText, lossLines, lossText } from '../../../../../src/model/backup/losses.ts';
import { excludedTexts } from '../../../../../src/model/backup/missing-disks.ts';
import { foreignBackupText } from '../../../../../src/model/irreversible.ts';
import { parsePools } from '../../../../../src/model/standby/mappings.ts';
import type { BackupReply } from '../../../../../src/schema/backup/backups.ts';
import type { ReplaceRequestBody } from '../../../../../src/schema/backup/restore.ts';
import type { RestoreTaskResult } from '../../../../../src/schema/backup/results.ts';
import { call } from '../../../api/client.ts';
import { once, useResource } from '../../../api/resource.ts';
import { refusal } from '../../../api/session.ts';
import { resultOf } from '../../../api/task.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { atField } from '../../../components/field-problem.ts';
import {
  type Bound,
  CheckField,
  NumberField,
  SelectField,
  TextField,
  useForm,
} from '../../../components/fields.tsx';
import { toastDone } from '../../../components/outcome.tsx';
import { Notice } from '../../../components/states.tsx';
import { toastError } from '../../../components/toast.tsx';
import { formatTime, plural } from '../../../format.ts';
import { given } from '../../../given.ts';
import { askToDiscard } from '../../bin/discard-question.ts';
import { useFilterAddresses } from '../../firewall/card/filter-addresses.tsx';
import { ProjectField } from '../../projects/project-field.tsx';
import { defaultPlacement, PlacementFields } from '../../vms/storage-fields.tsx';
import { freeName, nameOf } from '../backup-groups.ts';
import { type RepositoryForm, repositoryKeys } from '../backup-values.ts';
import { SalvageField } from '../salvage-field.tsx';
import { foreignIdentities, noIdentity } from './identity-choice.ts';

interface Props {
  readonly backup: BackupReply;
  readonly at: RepositoryForm;
}

const targets = { new: 'A new VM', replace: 'The disks of an existing VM' };
const identities = { '': 'Keep, unless another VM has them', keep: 'Keep', new: 'New' };
const liveIdentities = { ...identities, '': 'Keep, and fail if another VM has them' };
const maxShownRanges = 10;

function report(result: RestoreTaskResult): void {
  const { name, lost, host, startError } = result;
  const state = startError ?? (host ? 'Its page shows how far its disks are' : 'It is powered off');
  const hint = `${state}.`;
  if (startError)
    return toastDone(`VM ${name} is being restored, but has not started`, result, hint, 'danger');
  if (host) return toastDone(`Started VM ${name} on ${host}`, result, hint);
  if (lost === undefined) return toastDone(`Restored the backup as VM ${name}`, result, hint);
  const ranges = lossLines({ ...lost, ranges: lost.ranges.slice(0, maxShownRanges) });
  const text = `Salvaged VM ${name}: ${lossText(lost)}`;
  toastDone(text, result, `${ranges.join('; ')}. ${hint}`, 'danger');
}

async function askToReplace(
  vm: string,
  backup: BackupReply,
  request: ReplaceRequestBody,
): Promise<void> {
  const { id, name } = await call('GET /v1/vms/:vm', { vm }).catch(atField('vm', 'unknown-vm'));
  const foreign = foreignBackupText(backup, { id, name });
  await askToDiscard({
    vm: id,
    change: 'restore',
    title: `Replace the disks of ${name}`,
    action: 'Replace',
    ...(foreign && { typeToConfirm: name }),
    typeIfFinal: name,
    body(stay, { spec: { snapshots = [] } }) {
      const also = snapshots.length === 0 ? '' : `, with ${plural(snapshots.length, 'snapshot')}`;
      const loss = `is lost${also}${request.live ? ', when the restore has ended' : ''}`;
      return `${foreign}${name} gets the disks of ${backup.vmName} from ${formatTime(backup.createdAt)}. Their present content ${stay ? stay + also : loss}.`;
    },
    async run(how, onError, { spec: { snapshots = [] } }) {
      const body = { ...request, removeSnapshots: snapshots.length > 0, ...how };
      resultOf(await call('POST /v1/vms/:vm/restore', { vm: id, body })).then(report, onError);
    },
  });
}

function LostBytesField(props: Bound<string>) {
  return (
    <NumberField
      label="Bytes that may be lost"
      hint="If the salvage loses more, the VM keeps its disks, and the error says how much."
      placeholder="What the backup lacks"
      min={0}
      {...props}
    />
  );
}

export function RestoreDialog({ backup, at }: Props) {
  const [form, bind] = useForm({
    target: 'new' as keyof typeof targets,
    vm: nameOf(backup),
    salvage: false,
    lostBytes: '',
    live: false,
    name: null as string | null,
    identity: '' as keyof typeof identities,
    bridge: '',
    pools: '',
    project: '',
    placement: defaultPlacement,
  });
  const { target, vm, salvage, lostBytes, live, placement, pools, ...ofNewVm } = form;
  const vms = useResource('GET /v1/vms', once).data ?? [];
  const name = form.name ?? freeName(backup, vms);
  const maySalvage = !live || backup.lacks !== undefined;
  const { data: saved } = useResource('GET /v1/backups/:backup/cards', {
    backup: backup.id,
    query: repositoryKeys(at),
    ...once,
  });
  const { addresses, fields } = useFilterAddresses(
    saved?.cards.map((card) => (form.identity === 'new' ? { ...card, addresses: [] } : card)) ?? [],
    form.project || (saved?.project ?? ''),
  );
  async function restore(): Promise<void> {
    const common = {
      ...repositoryKeys(at),
      ...given(placement),
      ...(live && { live }),
      salvage: salvage && maySalvage,
    };
    const accepted = salvage && !live && lostBytes !== '' && { lostBytes: Number(lostBytes) };
    if (target === 'replace')
      return askToReplace(vm, backup, { ...common, ...accepted, backup: backup.id });
    const body = {
      ...common,
      ...given({ ...ofNewVm, name }),
      addresses,
      ...(pools && { pools: parsePools(pools) }),
    };
    const task = await call('POST /v1/backups/:backup/restore', { backup: backup.id, body });
    resultOf(task).then(report, toastError);
  }
  return (
    <Dialog
      title={`Restore ${backup.vmName} from ${formatTime(backup.createdAt)}`}
      submitLabel="Restore"
      disabledReason={
        backup.isForeign && target === 'new' && form.identity === '' ? noIdentity : null
      }
      onSubmit={restore}
    >
      <Omissions backup={backup} />
      <SelectField label="Target" options={targets} {...bind('target')} />
      {target === 'replace' ? (
        <TextField label="VM" hint="It must be powered off." required {...bind('vm')} />
      ) : (
        <>
          <TextField label="Name of the new VM" required {...bind('name')} value={name} />
          {refusal({ role: 'admin' }) === null && (
            <ProjectField emptyLabel="That of the original" {...bind('project')} />
          )}
          <SelectField
            label="MAC addresses and UUID"
            options={backup.isForeign ? foreignIdentities : live ? liveIdentities : identities}
            {...bind('identity')}
          />
          {fields}
          {fields.length > 0 && form.identity !== 'keep' && (
            <p class="muted">
              A VM with new MAC addresses does not get the IP addresses of the backup. Without
              others, it cannot use the network.
            </p>
          )}
          <TextField
            label="Device pools"
            hint="Such as gpu=gpu-b, dongle=none."
            placeholder="The same"
            {...bind('pools')}
          />
        </>
      )}
      <div class="grid fields">
        <PlacementFields {...bind('placement')} />
        {target === 'new' && <TextField label="Bridge" placeholder="Default" {...bind('bridge')} />}
      </div>
      <p class="muted">By default, disks and network cards are where they were.</p>
      <CheckField
        label="Start at once"
        hint="Its disks are filled while it runs."
        {...bind('live')}
      />
      {maySalvage && <SalvageField {...bind('salvage')} />}
      {target === 'replace' && salvage && !live && <LostBytesField {...bind('lostBytes')} />}
    </Dialog>
  );
}

/** What the backup cannot bring back. */
function Omissions({ backup }: { backup: BackupReply }) {
  return (
    <>
      {backup.excludedDisks && (
        <Notice tone="warning">
          {excludedTexts(backup.excludedDisks)} A VM whose disks are replaced keeps its own.
        </Notice>
      )}
      {backup.lacks && <Notice tone="warning">This backup {lackText(backup.lacks)}.</Notice>}
    </>
  );
}
