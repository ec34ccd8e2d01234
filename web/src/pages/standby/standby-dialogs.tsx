// The dialogs that add, change and remove standby VMs.

import { formatDuration, parseDuration } from '../../../../src/model/quantities.ts';
import {
  mappingText,
  parseBridges,
  parsePolicies,
  parsePools,
  parseVlans,
} from '../../../../src/model/standby/mappings.ts';
import { maxRecoveryPoints, standbyDefaults } from '../../../../src/model/standby/standby.ts';
import { type StandbySettings } from '../../../../src/model/vm/standby-mark.ts';
import type { StandbyReply, StandbyTagReply } from '../../../../src/schema/standby/standbys.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { confirm, Dialog } from '../../components/dialog.tsx';
import {
  NumberField,
  namedOptions,
  SelectField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { reportTask } from '../../components/outcome.tsx';
import { toast } from '../../components/toast.tsx';
import { plural } from '../../format.ts';

export type Subject = StandbyReply | StandbyTagReply;

/** The fields, and a function that reads them or throws. */
function useSettings(initial: StandbySettings) {
  const names = useResource('GET /v1/backup-repositories', {}).data?.map(({ name }) => name) ?? [];
  const [form, bind] = useForm({
    repository: initial.repository,
    rpo: formatDuration(initial.rpoMs),
    keep: String(initial.keep),
    bridges: mappingText(initial.bridges),
    vlans: mappingText(initial.vlans),
    pools: mappingText(initial.pools),
    policies: mappingText(initial.policies, initial.policy),
    storage: initial.storage ?? '',
  });
  const repository = form.repository || (names[0] ?? '');
  function read(): StandbySettings {
    const [rpoMs, storage] = [parseDuration(form.rpo.trim()), form.storage.trim()];
    if (rpoMs === null) throw new Error('The RPO must be a duration such as 5min.');
    const mappings = {
      bridges: parseBridges(form.bridges),
      vlans: parseVlans(form.vlans),
      ...((form.pools !== '' || initial.pools) && { pools: parsePools(form.pools) }),
      ...parsePolicies(form.policies),
    };
    return { repository, rpoMs, keep: Number(form.keep), ...mappings, ...(storage && { storage }) };
  }
  const fields = (
    <>
      <SelectField
        label="Repository"
        options={namedOptions(names)}
        {...bind('repository')}
        value={repository}
      />
      <TextField
        label="RPO"
        required
        hint="A copy that is older than this raises a warning."
        {...bind('rpo')}
      />
      <NumberField
        label="Recovery points"
        required
        min={1}
        max={maxRecoveryPoints}
        {...bind('keep')}
      />
      <TextField
        label="Bridges"
        hint="There and here, such as br0=br1, dmz=br2."
        placeholder="The same"
        {...bind('bridges')}
      />
      <TextField
        label="VLANs"
        hint="Such as 10=110, 20=none."
        placeholder="The same"
        {...bind('vlans')}
      />
      <TextField
        label="Device pools"
        hint="Such as gpu=gpu-b, dongle=none."
        placeholder="The same"
        {...bind('pools')}
      />
      <TextField
        label="Policies of new disks"
        hint="Such as mirror-3=mirror, or one name for all."
        placeholder="The same"
        {...bind('policies')}
      />
      <TextField label="Storage of new disks" placeholder="The same" {...bind('storage')} />
    </>
  );
  return { fields, read, hasRepository: repository !== '' };
}

const kinds = { vm: 'One VM', tag: 'All VMs with a tag, now or later' };

export function AddDialog() {
  const [form, bind] = useForm({
    kind: 'vm' as keyof typeof kinds,
    subject: '',
    cluster: '',
    name: '',
  });
  const { fields, read, hasRepository } = useSettings({ ...standbyDefaults, repository: '' });
  async function add(): Promise<void> {
    const [subject, cluster, name] = [form.subject.trim(), form.cluster.trim(), form.name.trim()];
    const which = form.kind === 'tag' ? { tag: subject } : { vm: subject, ...(name && { name }) };
    const task = await call('POST /v1/standbys', {
      body: { ...which, ...(cluster && { cluster }), ...read() },
    });
    reportTask(task, ({ added }) => `Added ${plural(added.length, 'standby VM')}`);
  }
  return (
    <Dialog
      title="Add standby VMs"
      submitLabel="Add"
      disabledReason={
        hasRepository ? null : "Add the other cluster's repository under Backups first."
      }
      onSubmit={add}
    >
      <SelectField label="Follow" options={kinds} {...bind('kind')} />
      <TextField
        label={form.kind === 'tag' ? 'Tag' : 'VM in the other cluster'}
        required
        {...bind('subject')}
      />
      {form.kind === 'vm' && (
        <TextField label="Name here" placeholder="The same" {...bind('name')} />
      )}
      <TextField label="Other cluster" placeholder="Any" {...bind('cluster')} />
      {fields}
    </Dialog>
  );
}

export function SettingsDialog({ subject }: { subject: Subject }) {
  const { fields, read } = useSettings(subject);
  const title =
    'tag' in subject
      ? `Settings of the tag ${subject.tag} and its VMs`
      : `Settings of ${subject.name}`;
  const save = () =>
    'tag' in subject
      ? call('PATCH /v1/standby-tags/:tag', { tag: subject.tag, body: read() })
      : call('PATCH /v1/standbys/:vm', { vm: subject.vm, body: read() });
  return (
    <Dialog title={title} onSubmit={save}>
      <p>Mappings apply from the next recovery point on.</p>
      {fields}
    </Dialog>
  );
}

export function askToRemove(subject: Subject): void {
  if ('tag' in subject) {
    return confirm({
      title: `Stop following the tag ${subject.tag}?`,
      body: 'No more VMs are added. Its standby VMs stay, and are still updated.',
      action: 'Stop following',
      run: () => call('DELETE /v1/standby-tags/:tag', { tag: subject.tag }),
    });
  }
  const { vm, name } = subject;
  confirm({
    title: `Remove standby VM ${name}?`,
    body: 'Its disks and recovery points are destroyed. The original and its backups are not affected.',
    action: 'Remove',
    typeToConfirm: name,
    run: () =>
      call('DELETE /v1/standbys/:vm', { vm }).then(() => toast(`Removed standby VM ${name}`)),
  });
}
