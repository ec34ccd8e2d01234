// Schemas of a VM as the API reports it. The routes return these types, so the compiler keeps them in step with the
// manager's.

import { Type } from 'typebox';
import { redundancyStates } from '../../model/redundancy.ts';
import { survivalCauses } from '../../model/vm/survival.ts';
import {
  boolean,
  closed,
  field,
  type Infer,
  integer,
  nullable,
  number,
  objects,
  optional,
  subjects,
  text,
  textOrNull,
  texts,
} from '../common.ts';
import { ObjectViewSchema, UnreadableDiskSchema } from '../storage/object.ts';
import { StoragePolicySchema } from '../storage/policy.ts';
import { BackupAgesSchema } from './backup-ages.ts';
import { CloudInit, HardwareReply, NicReply } from './devices.ts';
import { firmwareReply } from './firmware.ts';
import { GraceSchema } from './grace.ts';
import { ImportMarkSchema } from './import-mark.ts';
import { LiveRestoreSchema } from './live-restore.ts';
import { diskSettings } from './machine.ts';
import { MigrationSchema } from './migration.ts';
import { PassedDeviceSchema } from './passed-device.ts';
import { ServiceStatusSchema } from './service-checks.ts';
import { Priority, storedSchemas } from './settings.ts';
import { SnapshotSchema } from './snapshots.ts';
import { StandbyMarkSchema } from './standby-mark.ts';
import { DiskFormat } from './vm-request.ts';

const ProtectionStatus = Type.Union([
  closed({
    status: field(
      Type.Literal('pending'),
      '`pending`: a start or stop is not recorded for HA yet.',
    ),
    reason: text('Why the VM is not `protected`.'),
  }),
  closed({
    status: Type.Literal('protected'),
    error: optional(Type.String(), 'Set in the error state: why HA has stopped restarting the VM.'),
  }),
  closed({
    status: Type.Literal('unprotected'),
    reason: Type.String(),
    isOff: optional(Type.Literal(true), 'HA protects the VM as soon as it runs.'),
  }),
  closed({ status: Type.Literal('unknown'), reason: Type.String() }),
]);

const Redundancy = closed({
  state: field(
    Type.Enum([...redundancyStates]),
    '`degraded`: it survives fewer failures than its policies say. `none`: a policy tolerates no failure.',
  ),
  tolerates: integer('Number of further host failures that it survives.'),
  text: textOrNull('What is missing, and what one more failure would cost.'),
  shortfall: optional(Type.String(), 'If it is `degraded`: only what is missing.'),
});

const Survival = closed({
  survives: field(nullable(Type.Boolean()), 'Null if the answering host cannot tell.'),
  cause: field(
    nullable(Type.Enum([...survivalCauses])),
    'Why not. `down`: it is out of service already. `pending`: HA has not recorded it, or has no master. `storage`: it would lose a disk or its configuration. `no-host`: no other host could run it. `contested`, with `survives` null: not all VMs of its host would fit on the others.',
  ),
  text: text('The reason for the answer.'),
});

const DiskSpec = Type.Union([
  closed({
    name: text('`disk0`, `disk1` and so on, `cdrom` or `cdrom2`.'),
    sizeBytes: integer('Size of a disk object.'),
    policy: field(StoragePolicySchema, 'Storage policy of a disk object.'),
    required: optional(Type.Boolean(), 'False: the VM starts without it.'),
    scratch: optional(Type.Boolean(), 'It is recreated empty at each start.'),
    media: optional(
      Type.Enum(['cdrom', 'efivars', 'tpm', 'layer', 'saved', 'memory', 'removed', 'swap']),
      'The object is no hard disk: it holds an ISO image, the UEFI variables, the state of the TPM, what was written to a disk since a snapshot (`layer`), the copy of `efivars` or `tpm` in a snapshot (`saved`), the memory of the guest, its `swap`, or a disk that only snapshots have (`removed`).',
    ),
    snapshot: optional(Type.Integer(), 'The id of the snapshot that the object is deleted with.'),
    of: optional(Type.String(), 'The disk that the object is a layer or a copy of.'),
    overlay: optional(Type.Literal(true), 'The layer is an overlay, and not a qcow2 image.'),
    merged: optional(Type.Literal(true), 'The layer is merged, and about to be deleted.'),
    checkpoint: optional(
      closed({
        savedAtMs: number('Milliseconds since 1970.'),
        values: field(Type.Unknown(), 'The hardware that the guest had, as in `spec`.'),
        attachments: field(Type.Unknown(), 'The bus and serial number of each of its disks.'),
      }),
      'The VM is suspended, and this object has its memory.',
    ),
    source: optional(Type.String(), 'The library image or URL that an ISO image was copied from.'),
    ejected: optional(Type.Boolean(), 'The CD-ROM drive is empty.'),
    ...diskSettings,
  }),
  closed({
    name: Type.String(),
    path: text('Path of a disk on shared storage.'),
    format: field(DiskFormat, 'Format of a disk on shared storage.'),
    identity: optional(
      Type.Array(Type.String()),
      'Ids of the file or device. The VM starts only on a host where the path has one of them.',
    ),
    unfenced: optional(
      Type.Literal(true),
      'The VM restarts without a proof that its former guest has ended.',
    ),
    ...diskSettings,
  }),
  closed({
    name: Type.String(),
    storage: text('Name of the Ceph storage that holds the disk.'),
    image: text('Name of the RBD image.'),
    sizeBytes: integer('Size of the RBD image.'),
    media: optional(Type.Literal('removed'), 'Only snapshots have the disk.'),
    adopted: optional(
      Type.Literal(true),
      'The image existed before the VM, and is not removed with it.',
    ),
    linkDepth: optional(
      Type.Integer(),
      'The disk is linked, and had this many ancestors when it was created.',
    ),
    ...diskSettings,
  }),
]);

const { cpus: _cpus, memoryBytes: _memoryBytes, ...otherSettings } = storedSchemas;

export const VmSpecSchema = closed({
  name: text('Name of the VM.'),
  cpus: integer('Number of vCPUs.'),
  memoryBytes: integer('Memory size.'),
  boot: text('`disk`, or the name of a boot image.'),
  disks: field(Type.Array(DiskSpec), 'Disk objects, and disks at paths and on Ceph.'),
  hardware: optional(
    HardwareReply,
    'The pinned virtual hardware; absent for a VM from before release 0.2.0.',
  ),
  nics: optional(Type.Array(NicReply), 'The network cards.'),
  cloudInit: optional(
    CloudInit,
    'The cloud-init settings. A viewer gets neither `userData` nor `unattend`.',
  ),
  cloudInitRevision: optional(
    Type.Integer(),
    'Changes with `cloudInit`, and stands for it in `pending`.',
  ),
  ...otherSettings,
  // A definition always has the next two, and never the defaults of the firmware.
  protected: boolean('Whether HA restarts the VM after a failure.'),
  priority: field(Priority, 'Order in which HA restarts VMs.'),
  ...firmwareReply,
  drives: optional(
    Type.Array(Type.Enum(['cdrom', 'cdrom2'])),
    'The CD-ROM drives that it has even without an image.',
  ),
  template: optional(Type.Literal(true), 'The VM is a template, and cannot be started.'),
  standby: optional(StandbyMarkSchema, 'It is a standby VM, and cannot be started or changed.'),
  origin: optional(
    Type.String(),
    'Id of the first VM of its lineage, if it is or was a standby VM, or was restored in place of its original.',
  ),
  imported: optional(ImportMarkSchema, 'Its source, if it comes from a move file.'),
  snapshots: optional(Type.Array(SnapshotSchema), 'Its snapshots, the oldest first.'),
  generation: optional(
    Type.Integer(),
    "Grows whenever the guest's VM generation id changes; absent if it has none.",
  ),
  version: optional(Type.Integer(), 'Counts the changes that HA must know of.'),
  copyUpdates: optional(
    Type.Integer(),
    'How many of those only brought it an edit of a firewall group.',
  ),
  idempotency: optional(
    closed({
      key: text('Digest of the `Idempotency-Key`.'),
      request: text('Digest of the request.'),
    }),
    'Present if the VM was created with that header. A viewer does not get it.',
  ),
});

export const VmInfoSchema = closed({
  id: text('Id of the VM. It survives a rename.'),
  name: text('Name of the VM.'),
  power: field(
    Type.Enum(['off', 'starting', 'running', 'paused', 'stopping', 'unknown']),
    'Power state.',
  ),
  trouble: optional(
    Type.Enum(['down', 'hung', 'stuck']),
    '`down`: its host has failed, and it has not been restarted; `power` is `unknown` then. `hung`: its guest does no disk I/O, and sends no heartbeat or has panicked, or its watchdog has expired. `stuck`: its guest waits for a disk that its host cannot reach.',
  ),
  grace: optional(
    GraceSchema,
    'Present while its guest waits for the silent daemon of its host. `power` is `paused` then.',
  ),
  faults: optional(
    Type.Array(
      Type.Object({
        kind: field(
          Type.Enum([
            'hung',
            'panicked',
            'frozen',
            'out-of-space',
            'lacks-device',
            'path-lost',
            'path-unshared',
            'image-missing',
            'watchdog-off',
            'cpu-unlimited',
            'stuck',
          ]),
          'Kind of the fault.',
        ),
        text: text('What is wrong, and how that is known.'),
      }),
    ),
    'Lasting faults of its running guest; absent if it has none.',
  ),
  host: textOrNull('Host that runs it.'),
  ready: boolean('Whether its guest sends heartbeats.'),
  service: optional(
    ServiceStatusSchema,
    'The result of its service checks, if it has any and runs.',
  ),
  protection: field(ProtectionStatus, 'Whether HA would restart it now.'),
  accessible: boolean('Whether the objects that it requires are accessible.'),
  redundancy: field(Redundancy, 'How safe its objects are, as the answering host sees them.'),
  survival: optional(
    Survival,
    'Whether it would survive the failure of any one host now; for a VM that is off, whether its disks would. Only in the replies to `GET`.',
  ),
  unreadable: optional(Type.Array(UnreadableDiskSchema), 'Its disks that have lost data, if any.'),
  spec: field(VmSpecSchema, 'Its definition, with pending changes applied.'),
  epoch: integer("Epoch of the VM's lock; it grows with each new holder."),
  note: textOrNull('What else there is to know, such as why it does not run.'),
  outOfSight: optional(
    Type.Literal(true),
    'The answering host cannot reach its disks, but it runs, or may run, beyond a split of the cluster, or the answering host was removed. `accessible` and `redundancy` say nothing about the other hosts.',
  ),
  runsOn: optional(
    Type.String(),
    'The host in another partition of the HA network that renews its lock.',
  ),
  detached: texts('Optional disks that the running guest lacks.'),
  addresses: texts('IP addresses that the QEMU guest agent reports.'),
  passedDevices: optional(
    Type.Array(PassedDeviceSchema),
    'What the running guest has got of its host, for each request in `pci` and `usb`.',
  ),
  qemuVersion: optional(
    Type.String(),
    'The version of the QEMU that its guest runs in. It changes with a migration or a start, not with an update of the host.',
  ),
  warning: optional(
    Type.String(),
    'In the reply to a start or a change: how it has broken the reserve of admission control, and what the running guest has not got. In the reply to a stop: that the guest was killed. In the reply to a creation: that a disk can never be filled.',
  ),
  subjects,
  pending: objects('Changes that take effect at the next start.', {
    field: text('A field of `spec`.'),
    active: field(Type.Unknown(), 'The value that the running guest has.'),
  }),
  suspended: optional(
    closed({
      savedAt: number('When its memory was saved, in milliseconds since 1970.'),
      snapshot: textOrNull('The snapshot with memory to which it was reverted.'),
    }),
    'Present if its next start continues from saved memory. `power` is `off` meanwhile.',
  ),
  backups: optional(BackupAgesSchema, 'Its last good and last tested backup.'),
  importing: optional(
    Type.Enum(['copying', 'interrupted', 'discarded']),
    'Present until its import from a move file is complete. It cannot be started or changed meanwhile. `discarded`: the VM is being removed.',
  ),
  liveRestore: optional(
    LiveRestoreSchema,
    'Present while its disks are being filled from a backup.',
  ),
  migration: optional(MigrationSchema, 'Its queued or running migration.'),
});

export const RestartReasonSchema = closed({
  finding: field(
    Type.Enum([
      'guestEnded',
      'guestHung',
      'serviceFailed',
      'cutOff',
      'partitioned',
      'daemonEnded',
      'hostSilent',
      'unknown',
    ]),
    'What happened to the previous instance.',
  ),
  host: textOrNull('Where it ran.'),
  epoch: integer('Epoch of its lock.'),
  evidence: texts('What the master observed on both networks and of the lock.'),
  master: text('The master that decided.'),
  term: integer('Its election term.'),
  at: number('Milliseconds since 1970.'),
});

export const VmDetailSchema = closed({
  ...VmInfoSchema.properties,
  restart: field(nullable(RestartReasonSchema), 'Why HA last restarted it.'),
  objects: field(Type.Array(ObjectViewSchema), 'Its storage objects.'),
});

export type VmReply = Infer<typeof VmInfoSchema>;
export type VmDetailReply = Infer<typeof VmDetailSchema>;

const { power, host, warning } = VmInfoSchema.properties;
export const PowerResultSchema = closed({ power, host, warning });
export type PendingChange = VmReply['pending'][number];
