// The commands that cannot be undone. Each asks first at a terminal, and so does the web UI before it calls the route. Scripts
// are never asked. test/machine/cli/irreversible.test.ts walks this table.

interface Irreversible {
  readonly route: string;
  /** The command is irreversible only with this option. */
  readonly option?: string;
  /** What is lost, in a sentence. */
  readonly loss: string;
}

export const irreversible = {
  'cluster upgrade finish': {
    route: 'POST /v1/cluster/upgrade/finish',
    loss: 'No host can run an earlier release afterwards.',
  },
  'cluster audit-retention': {
    route: 'PUT /v1/cluster/audit-retention',
    loss: 'With a shorter time, the audit records that are older are deleted.',
  },
  'host remove': {
    route: 'DELETE /v1/hosts/:host',
    loss: "The host's replicas are given up, and it can join again only after a reinstallation.",
  },
  'host confirm-off': {
    route: 'POST /v1/hosts/:host/confirm-off',
    loss: "If the host is only cut off, late writes of its guests can destroy data on their VMs' disks.",
  },
  'host remove-device': {
    route: 'DELETE /v1/hosts/:host/devices/:device',
    option: '--force',
    loss: "The device's replicas are given up, and a disk that has no other replica stays inaccessible.",
  },
  'host discard-found': {
    route: 'POST /v1/hosts/:host/found-replicas/discard',
    loss: 'No disk can be recovered from these replicas afterwards.',
  },
  'vm set': {
    route: 'PATCH /v1/vms/:vm',
    option: '--reset-efivars',
    loss: 'The boot entries and the enrolled keys are lost, and a guest with BitLocker may ask for its recovery key.',
  },
  'vm remove': {
    route: 'DELETE /v1/vms/:vm',
    option: '--purge',
    loss: "The VM's disks are deleted.",
  },
  'share remove': {
    route: 'DELETE /v1/shares/:vm',
    option: '--purge',
    loss: "The share's files are deleted.",
  },
  'bin purge': { route: 'DELETE /v1/recycle-bin/:item', loss: "The item's disks are deleted." },
  'disk remove': {
    route: 'DELETE /v1/vms/:vm/disks/:disk',
    option: '--purge',
    loss: "The disk's data is deleted.",
  },
  'storage remove': {
    route: 'DELETE /v1/storages/:storage',
    option: '--purge',
    loss: 'The items of the recycle bin that have images there are deleted.',
  },
  'disk accept': {
    route: 'POST /v1/vms/:vm/disks/:disk/accept',
    loss: 'The guest can no longer tell the damaged blocks from good ones.',
  },
  'image remove': {
    route: 'DELETE /v1/images/:image',
    loss: "The library's copy is deleted. VMs keep their own.",
  },
  'snapshot revert': {
    route: 'POST /v1/vms/:vm/snapshots/:snapshot/revert',
    option: '--purge',
    loss: 'What the guest has written since the snapshot is discarded.',
  },
  'snapshot remove': {
    route: 'DELETE /v1/vms/:vm/snapshots/:snapshot',
    loss: 'The VM keeps its present data, but can no longer be reverted to the snapshot.',
  },
  'backup prune': {
    route: 'POST /v1/backups/prune',
    loss: 'The removed backups can no longer be restored.',
  },
  'backup restore': {
    route: 'POST /v1/vms/:vm/restore',
    option: '--purge',
    loss: "The present content of the VM's disks is replaced.",
  },
  'backup live cancel': {
    route: 'POST /v1/vms/:vm/live-restore/cancel',
    loss: 'What the guest has written since the restore began is discarded.',
  },
  'backup live accept': {
    route: 'POST /v1/vms/:vm/live-restore/accept',
    loss: 'What has not been restored reads as zeros.',
  },
  'backup repository remove': {
    route: 'DELETE /v1/backup-repositories/:repository',
    loss: 'Without a copy of its key, nobody can read the backups of an encrypted repository.',
  },
  'standby remove': {
    route: 'DELETE /v1/standbys/:vm',
    loss: "The standby VM's disks and recovery points are deleted.",
  },
  'standby promote': {
    route: 'POST /v1/standbys/promote',
    option: '--force',
    loss: 'What the original has written since the recovery point is lost.',
  },
  'user remove': {
    route: 'DELETE /v1/users/:user',
    loss: "The user's password, second factor, tokens and roles in projects are deleted.",
  },
} as const satisfies Readonly<Record<string, Irreversible>>;

export type IrreversibleCommand = keyof typeof irreversible;

export const lossText = (command: IrreversibleCommand): string =>
  `${irreversible[command].loss} This cannot be undone.`;

/** For a restore over the disks of `vm`. Empty if the backup is the VM's own. */
export function foreignBackupText(
  backup: { readonly vm: string; readonly vmName: string },
  vm: { readonly id: string; readonly name: string },
): string {
  if (backup.vm === vm.id) return '';
  const whose = backup.vmName === vm.name ? 'another VM of the same name' : `VM ${backup.vmName}`;
  return `This is not a backup of this VM, but of ${whose} (id ${backup.vm}). `;
}
