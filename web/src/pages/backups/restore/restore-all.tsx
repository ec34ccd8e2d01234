// Restores the VMs of a lost cluster: a dry run, a question, and then the task.

import { restoresPerHost } from '../../../../../src/model/backup/backup.ts';
import { parsePools } from '../../../../../src/model/standby/mappings.ts';
import { restorableText } from '../../../../../src/model/text/restore-words.ts';
import type { BackupReply } from '../../../../../src/schema/backup/backups.ts';
import type {
  RestoreAllRequestBody,
  RestoreAllResult,
} from '../../../../../src/schema/backup/restore.ts';
import { call } from '../../../api/client.ts';
import { resultOf } from '../../../api/task.ts';
import { confirm, Dialog } from '../../../components/dialog.tsx';
import { CheckField, SelectField, TextField, useForm } from '../../../components/fields.tsx';
import { toast, toastError } from '../../../components/toast.tsx';
import { formatTime, plural } from '../../../format.ts';
import { given } from '../../../given.ts';
import { defaultPlacement, PlacementFields } from '../../vms/storage-fields.tsx';
import { type RepositoryForm, repositoryKeys } from '../backup-values.ts';
import { SalvageField } from '../salvage-field.tsx';
import { foreignIdentities, noIdentity } from './identity-choice.ts';

interface Props {
  readonly at: RepositoryForm;
  readonly backups: readonly BackupReply[];
}

const maxRemarks = 8;
const counts = Object.fromEntries(
  Array.from({ length: restoresPerHost.max }, (_, index) => [index + 1, String(index + 1)]),
);

/** Failures first. */
function remarksOf({ vms, jobs = [], unusedHosts = [] }: RestoreAllResult): string {
  const all = [
    ...vms.flatMap(({ name, error }) => (error === null ? [] : `${name}: ${error}.`)),
    ...unusedHosts.map((text) => `Not used: ${text}.`),
    ...jobs.map(({ name, outcome, text }) => `Backup job ${name}: ${outcome}. ${text}.`),
    ...vms.flatMap(({ name, notes }) => notes.map((note) => `${name}: ${note}.`)),
  ];
  const more = all.length > maxRemarks ? [`And ${all.length - maxRemarks} more.`] : [];
  return [...all.slice(0, maxRemarks), ...more].join(' ');
}

function report(result: RestoreAllResult): void {
  const count = (wanted: string): number =>
    result.vms.filter(({ outcome }) => outcome === wanted).length;
  const text = `Restored ${plural(count('restored'), 'VM')}; ${count('present')} present, ${count('failed')} failed`;
  toast(text, count('failed') > 0 ? 'danger' : 'good', remarksOf(result));
}

async function askToRestore(body: RestoreAllRequestBody): Promise<void> {
  const plan = await resultOf(
    await call('POST /v1/backups/restore-all', { body: { ...body, dryRun: true } }),
  );
  const missing = plan.vms.filter(({ outcome }) => outcome === 'restorable');
  const what = restorableText(plan);
  if (what === '') return report(plan);
  const names = missing.map(({ name, createdAt }) => `${name} (${formatTime(createdAt)})`);
  confirm({
    title: `Restore ${what}?`,
    body: [names.join(', '), remarksOf(plan)].filter(Boolean).join('. '),
    action: 'Restore',
    async run() {
      resultOf(await call('POST /v1/backups/restore-all', { body })).then(report, toastError);
    },
  });
}

/** The labels, by what selects each cluster. Two with one name are selected by their ids. */
function clustersOf(backups: readonly BackupReply[]): Record<string, string> {
  const names = new Map(
    backups.flatMap(({ cluster, clusterId }) => (clusterId ? [[clusterId, cluster] as const] : [])),
  );
  const isShared = (name: string): boolean =>
    [...names.values()].filter((one) => one === name).length > 1;
  return Object.fromEntries(
    backups.map(({ cluster, clusterId }) =>
      clusterId && isShared(cluster)
        ? [clusterId, `${cluster} (${clusterId})`]
        : [cluster, cluster],
    ),
  );
}

export function RestoreAllDialog({ at, backups }: Props) {
  const clusters = clustersOf(backups);
  const [{ identity, salvage, live, placement, pools, perHost, ...form }, bind] = useForm({
    cluster: Object.keys(clusters)[0] ?? '',
    bridge: '',
    pools: '',
    placement: defaultPlacement,
    identity: '' as keyof typeof foreignIdentities,
    salvage: false,
    live: false,
    perHost: String(restoresPerHost.default),
  });
  const body = {
    ...repositoryKeys(at),
    ...given({ ...form, ...placement }),
    ...(live ? { live } : { perHost: Number(perHost) }),
    ...(identity && { identity }),
    ...(salvage && { salvage }),
  };
  const isForeign = backups.some(
    (one) => one.isForeign && [one.cluster, one.clusterId].includes(form.cluster),
  );
  return (
    <Dialog
      title="Restore the missing VMs of a cluster"
      submitLabel="Continue"
      disabledReason={isForeign && identity === '' ? noIdentity : null}
      onSubmit={async () => askToRestore({ ...body, ...(pools && { pools: parsePools(pools) }) })}
    >
      <SelectField label="Cluster" options={clusters} {...bind('cluster')} />
      <div class="grid fields">
        <PlacementFields {...bind('placement')} />
        <TextField label="Bridge" placeholder="Default" {...bind('bridge')} />
      </div>
      <TextField
        label="Device pools"
        hint="Such as gpu=gpu-b, dongle=none."
        placeholder="The same"
        {...bind('pools')}
      />
      <SelectField
        label="MAC addresses and UUIDs"
        options={isForeign ? foreignIdentities : { ...foreignIdentities, '': 'Default: keep' }}
        {...bind('identity')}
      />
      {backups.some(({ lacks }) => lacks) && <SalvageField {...bind('salvage')} />}
      <CheckField
        label="Start at once"
        hint="In the order of their priority. Their disks are filled while they run."
        {...bind('live')}
      />
      {!live && (
        <SelectField label="VMs at a time on each host" options={counts} {...bind('perHost')} />
      )}
      <p class="muted">
        Each VM comes from its newest intact backup{live ? '' : ', powered off'}. Their backup jobs
        come back paused, except in a rehearsal. The next step lists them.
      </p>
    </Dialog>
  );
}
