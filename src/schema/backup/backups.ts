// Schemas of backups and of the requests about a repository.

import { Type } from 'typebox';
import { backupIdPattern, maxBackupNoteLength } from '../../model/backup/backup.ts';
import { consistencies } from '../../model/capture/capture.ts';
import { limits } from '../../model/limits.ts';
import { labelRule } from '../../model/names.ts';
import {
  between,
  boolean,
  closed,
  field,
  flag,
  forCluster,
  type Infer,
  integer,
  marked,
  Name,
  nullable,
  number,
  objects,
  optional,
  text,
  textOrNull,
  textUpTo,
  VmName,
  VmNameOrId,
} from '../common.ts';
import { lacks } from '../losses.ts';
import { CopyAddresses } from '../vm/card-security.ts';
import { position } from '../vm/position.ts';

const pathPattern = '^/[^\\x00-\\x1f]*$';

const NameOrPath = Type.String({
  pattern: `${pathPattern}|${labelRule.pattern}`,
  maxLength: limits.maxPathLength,
  description: 'the name of a repository, or an absolute path',
});

const HostPath = Type.String({
  pattern: pathPattern,
  maxLength: limits.maxPathLength,
  description: 'an absolute path',
});

export const BackupId = Type.String({
  pattern: backupIdPattern,
  description: 'the id of a backup, such as 20270131-020000-5f3a9c1e',
});

const BackupIds = Type.Array(BackupId, {
  minItems: 1,
  maxItems: 1000,
  description: 'a list of 1 to 1000 backup ids',
});

/** The keys of every request that names a repository. */
export const repositoryKeys = {
  repository: field(
    marked('repository', NameOrPath),
    'The name of the repository, or its directory on the hosts.',
  ),
  keyFile: optional(
    marked('keyFile', HostPath),
    'The file with the key of a directory, on the hosts.',
    'not encrypted',
  ),
};

export const newRepository = flag(
  'Create the repository even where the cluster misses one, and so takes the share for unmounted.',
);

const Count = between(1, 10_000);

export const RetentionSchema = closed({
  last: optional(Count, 'Keep this many of the newest backups.'),
  hourly: optional(Count, 'Keep the newest backup of this many hours.'),
  daily: optional(Count, 'Keep the newest backup of this many days.'),
  weekly: optional(Count, 'Keep the newest backup of this many weeks, which begin on Monday.'),
  monthly: optional(Count, 'Keep the newest backup of this many months.'),
  yearly: optional(Count, 'Keep the newest backup of this many years.'),
});

export const BackupNote = Type.String({
  pattern: '^[^\\x00-\\x1f\\x7f-\\x9f]*$',
  maxLength: maxBackupNoteLength,
  description: `one line of at most ${maxBackupNoteLength} characters`,
});

export const BackupSchema = closed({
  id: text('Id of the backup.'),
  vm: text('Id that the VM had.'),
  vmName: text('Name that the VM had.'),
  currentName: optional(Type.String(), 'Present if the VM has been renamed since.'),
  isVmRemoved: optional(
    Type.Literal(true),
    'Present if this cluster has removed the VM. It may be in the recycle bin.',
  ),
  isForeign: optional(
    Type.Literal(true),
    'Present if another cluster has made it. Its restore then needs `identity`.',
  ),
  project: optional(Type.String(), 'The project that the VM was in.'),
  cluster: text('Name of its cluster.'),
  clusterId: optional(
    Type.String(),
    'Id of its cluster. Absent in backups from before release 0.5.0.',
  ),
  origin: optional(
    Type.String(),
    'If the VM was promoted or restored: id of the first VM of its lineage.',
  ),
  position,
  abandoned: optional(
    Type.Boolean(),
    'Another copy of the VM has taken over, and has gone on from an earlier point.',
  ),
  createdAt: number('The instant that it shows, in milliseconds since 1970.'),
  consistency: field(
    Type.Enum([...consistencies]),
    '`filesystem`: the guest agent had frozen the file systems. `crash`: as after a power cut. `offline`: the VM was off.',
  ),
  schedule: textOrNull('The schedule that has made it, and may prune it.'),
  disks: objects('The disks, with the UEFI variables and the TPM state.', {
    name: text('Name of the disk.'),
    sizeBytes: integer('Its size.'),
  }),
  readBytes: integer('What was read from the disks.'),
  storedBytes: integer('What it added to the repository.'),
  incremental: boolean('Only changed blocks were read.'),
  damaged: boolean('The last verification or restore found damage.'),
  lacks,
  missingDisks: optional(
    Type.Array(Type.String()),
    'The optional disks that were inaccessible, and are not in it.',
  ),
  excludedDisks: optional(
    Type.Array(Type.String()),
    'The disks that are not in it, because their `backup` was false.',
  ),
  pinned: optional(Type.Literal(true), 'Present if it is pinned, so that no prune removes it.'),
  note: optional(Type.String(), 'What a user has noted about it.'),
});

const vmFilter = optional(
  marked('vmFilter', VmNameOrId),
  'Only backups of this VM, also from before a rename.',
);
const clusterFilter = optional(Name, 'Only backups that the cluster of this name or id has made.');

export const BackupQuerySchema = closed({
  ...repositoryKeys,
  vm: vmFilter,
  cluster: clusterFilter,
});

export const BackupListSchema = closed({
  repository: field(
    closed({ id: text('Id of the repository.'), encrypted: boolean('It needs a key.') }),
    'The repository.',
  ),
  backups: field(Type.Array(BackupSchema), 'The oldest first.'),
  unreadable: forCluster(
    objects('Backups whose manifest cannot be read.', {
      id: text('Id of the backup.'),
      text: text('Why.'),
    }),
  ),
});

export const BackupParamsSchema = closed({
  backup: field(marked('backup', BackupId), 'Id of the backup.'),
});

export const PinRequestSchema = closed(repositoryKeys);

export const NoteRequestSchema = closed({
  ...repositoryKeys,
  note: field(BackupNote, 'The new note. An empty one removes it.'),
});

export const VerifyRequestSchema = closed({
  ...repositoryKeys,
  vm: vmFilter,
  cluster: clusterFilter,
  backups: optional(BackupIds, 'Only these backups.', 'all'),
});

export const PruneRequestSchema = closed({
  ...repositoryKeys,
  vm: vmFilter,
  cluster: clusterFilter,
  keep: optional(
    RetentionSchema,
    'Remove all backups of each VM but these. It reaches VMs of other clusters only through `cluster`, or their id in `vm`.',
  ),
  timeZone: optional(
    textUpTo(64, 'a time zone such as Europe/Berlin'),
    'The zone of the days that `keep` counts.',
    "that of the VM's schedules, or UTC",
  ),
  inherited: flag(
    'For `keep`, count the backups from before a restore as those of the restored VM. This declares that its original is gone for good.',
  ),
  backups: optional(BackupIds, 'Remove these backups. It excludes `keep` and `vm`.'),
  interrupted: flag('Also remove the data that interrupted backups keep for their next attempt.'),
  dryRun: flag('Only say what would be removed.'),
});

const StorageName = textUpTo(128, 'a name');

export const RestoreRequestSchema = closed({
  ...repositoryKeys,
  name: optional(marked('newVm', VmName), 'Name of the new VM.', 'the name that the VM had'),
  storage: optional(
    marked('storage', StorageName),
    'The storage of all disks: `builtin` or the name of a Ceph storage.',
    'where each disk was; the default storage if that does not exist',
  ),
  policy: optional(
    marked('policy', StorageName),
    'The storage policy of what goes into the built-in store.',
    'the policy that each disk had',
  ),
  project: optional(marked('project', Name), 'The project of the new VM.', 'the one that it had'),
  identity: optional(
    Type.Enum(['keep', 'new'], { description: 'keep or new' }),
    'Whether the VM keeps its MAC addresses and UUID, and the addresses and exemptions of its filters. It is required for a backup of another cluster, whose VM `keep` displaces.',
    'keep; but new if another VM has one of them, and the restore is not live',
  ),
  bridge: optional(
    marked('network', textUpTo(15, 'the name of a bridge')),
    'Connect all bridged network cards to this bridge.',
  ),
  pools: optional(
    Type.Record(Type.String(), nullable(Name), { additionalProperties: false, maxProperties: 64 }),
    "This cluster's device pool for each pool in the backup. With null the VM does without the device.",
    'the pools of the same names',
  ),
  addresses: CopyAddresses,
  allowDegraded: flag('Create the VM even if too few hosts are up.'),
  salvage: flag(
    'Write zeros for what the backup lacks, and unless the restore is live for what is damaged, instead of failing.',
  ),
  live: flag(
    'Start the VM at once, and fill its disks meanwhile. The task ends with the start, and `liveRestore` of the VM shows the rest.',
  ),
});

export type BackupReply = Infer<typeof BackupSchema>;
export type BackupListReply = Infer<typeof BackupListSchema>;
export type VerifyRequestBody = Infer<typeof VerifyRequestSchema>;
export type PruneRequestBody = Infer<typeof PruneRequestSchema>;
export type RestoreRequestBody = Infer<typeof RestoreRequestSchema>;
