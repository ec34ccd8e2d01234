// Schemas of the restores that replace a VM's disks, or cover a whole cluster.

import { Type } from 'typebox';
import { restoresPerHost } from '../../model/backup/backup.ts';
import {
  closed,
  field,
  flag,
  type Infer,
  number,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
  VmNameOrId,
} from '../common.ts';
import { fingerprint } from '../fingerprint.ts';
import { BackupParamsSchema, RestoreRequestSchema, repositoryKeys } from './backups.ts';

const { storage, policy, bridge, pools, allowDegraded, salvage, live } =
  RestoreRequestSchema.properties;

export const ReplaceRequestSchema = closed({
  ...repositoryKeys,
  ...BackupParamsSchema.properties,
  storage,
  policy,
  salvage,
  live,
  lostBytes: optional(
    Type.Integer({ minimum: 0, description: 'a number of bytes' }),
    'With `salvage`: the most that may be lost. Beyond that, the VM keeps its disks.',
    'what the backup is known to lack',
  ),
  removeSnapshots: flag('Accept that the VM loses its snapshots.'),
  purge: flag('Delete the replaced disks, instead of keeping them in the recycle bin.'),
  fingerprint,
});
export type ReplaceRequestBody = Infer<typeof ReplaceRequestSchema>;

export const RestoreAllRequestSchema = closed({
  ...repositoryKeys,
  cluster: optional(
    textUpTo(128, 'the name of a cluster'),
    'Name or id of the cluster whose VMs are restored.',
    'the only one in the repository',
  ),
  vms: optional(
    Type.Array(VmNameOrId, { minItems: 1, maxItems: 1000, description: 'a list of 1 to 1000 VMs' }),
    'Only these VMs, by their last names or their ids.',
    'all',
  ),
  before: optional(
    Type.Number({ minimum: 0, description: 'milliseconds since 1970' }),
    'Use only backups from before this time.',
  ),
  storage,
  policy,
  bridge,
  pools,
  allowDegraded,
  salvage,
  live,
  identity: optional(
    Type.Enum(['keep', 'new'], { description: 'keep or new' }),
    'Whether the VMs keep their MAC addresses and UUIDs, and so take the place of their originals. It is required for the VMs of another cluster.',
    'keep',
  ),
  perHost: optional(
    Type.Integer({
      minimum: 1,
      maximum: restoresPerHost.max,
      description: `a number from 1 to ${restoresPerHost.max}`,
    }),
    'How many VMs each host restores at a time.',
    String(restoresPerHost.default),
  ),
  dryRun: flag('Only say what would be restored.'),
});
export type RestoreAllRequestBody = Infer<typeof RestoreAllRequestSchema>;

const VmOutcomeSchema = closed({
  name: text('Name of the VM.'),
  backup: text('Id of the backup that was chosen.'),
  createdAt: number('The instant that it shows, in milliseconds since 1970.'),
  outcome: field(
    Type.Enum(['restored', 'restorable', 'present', 'superseded', 'failed']),
    '`restorable`: in a dry run. `present`: the cluster has the VM. `superseded`: another VM of this name has a later backup, or another cluster has taken the VM over.',
  ),
  vm: textOrNull('Id of the VM in this cluster.'),
  host: optional(Type.String(), 'The host that has restored it.'),
  error: textOrNull('Why it has failed.'),
  notes: texts('As in the restore of one VM.'),
});
export type VmOutcome = Infer<typeof VmOutcomeSchema>;

const JobOutcomeSchema = closed({
  name: text('Name of the job.'),
  outcome: field(
    Type.Enum(['restored', 'restorable', 'present', 'failed']),
    'As for a VM. A restored job is paused.',
  ),
  text: text('What the job does, or why it was not restored.'),
});
export type JobOutcome = Infer<typeof JobOutcomeSchema>;

export const RestoreAllResultSchema = closed({
  vms: field(Type.Array(VmOutcomeSchema), 'By name.'),
  jobs: optional(
    Type.Array(JobOutcomeSchema),
    'The backup jobs that covered the VMs in another cluster.',
  ),
  unusedHosts: optional(
    Type.Array(Type.String()),
    'For each host that could take no VM, a sentence that names it and says why.',
  ),
});
export type RestoreAllResult = Infer<typeof RestoreAllResultSchema>;

export const BackupCardsQuerySchema = closed(repositoryKeys);

export const BackupCardsSchema = closed({
  project: textOrNull('The project that a restored VM joins, unless the request names another.'),
  cards: objects('The cards that are on a bridge.', {
    name: text('Name of the card.'),
    filter: textOrNull('Its address filter: `mac` or `ip`.'),
    addresses: texts('The IP addresses that its filter allows.'),
  }),
});
export type BackupCardsReply = Infer<typeof BackupCardsSchema>;
