// What older releases lack: the feature level that each feature needs, and the answer of a host that does not know a
// message. See docs/internals/protocols/feature-levels.md.

import { HoldfastError, isError } from './errors.ts';
import type { HostId } from './ids.ts';

/** A name begins the feature's refusal: "A snapshot requires feature level 2". */
export const featureLevels = {
  // Release 0.2.0
  'A CD-ROM': 1,
  'A CPU model': 1,
  'A boot order': 1,
  'A machine type': 1,
  'A network card': 1,
  "Changing a VM's definition": 1,
  'cloud-init': 1,

  // Release 0.3.0
  'A Ceph storage': 2,
  'A backup': 2,
  'A backup repository': 2,
  'A backup schedule': 2,
  'A clean shutdown': 2,
  'A cloud-init instance id': 2,
  'A cluster shutdown': 2,
  'A disk on Ceph': 2,
  'A durable history': 2,
  'A host name with dots, capitals or underscores': 2,
  'A point-in-time view of a VM': 2,
  'A snapshot': 2,
  'A standby guest': 2,
  'A tag or a description': 2,
  'A template': 2,
  'A timing profile': 2,
  'A webhook': 2,
  'Adding or removing a disk': 2,
  'Admission control': 2,
  'Advanced placement rules': 2,
  'Asking other hosts why': 2,
  Balancing: 2,
  'Certificate rotation': 2,
  'Cloning a VM': 2,
  'Disarming HA': 2,
  'Hot-plugging a network card': 2,
  'Idempotency-Key': 2,
  'If-Match': 2,
  'Live migration': 2,
  Maintenance: 2,
  'Moving a disk': 2,
  'Reading the statistics of a VM': 2,
  'Remote access': 2,
  'Resizing a disk': 2,
  "Reusing a host's name": 2,
  'Suspending a VM': 2,
  'The tasks of other hosts': 2,
  'This setting': 2,
  'This setting of the virtual hardware': 2,
  'UEFI firmware or a TPM': 2,
  'Writing to an import through the API': 2,

  // Release 0.4.0
  'A CPU flag': 3,
  'A CPU model of the hosts': 3,
  'A backup test': 3,
  'A cluster address': 3,
  'A cluster update': 3,
  'A default limit for migrations': 3,
  'A downtime limit': 3,
  'A drill': 3,
  'A generation id': 3,
  'A maximum of vCPUs or memory': 3,
  'A named repository': 3,
  'A network card with `queues`': 3,
  'A policy with extra replicas': 3,
  'A paused backup schedule': 3,
  'A project': 3,
  'A queue of standby guests': 3,
  'Revoking a certificate': 3,
  'A schedule that verifies or tests': 3,
  'A second factor': 3,
  'A service check': 3,
  'A standby VM': 3,
  'A user without a role': 3,
  'An empty CD-ROM drive': 3,
  'An image from the library or a URL': 3,
  'An e-mail notification': 3,
  'An optional disk with snapshots': 3,
  'Cancelling a rebalancing': 3,
  'Changing cloud-init settings': 3,
  'Changing the disks of a VM with snapshots': 3,
  'Queueing the tasks of a stopped VM': 3,
  "Replacing a VM's disks": 3,
  'Replacing or deleting an ISO image': 3,
  'Single sign-on': 3,
  'Turning off the freeze': 3,
  'Wide physical addresses': 3,

  // Release 0.5.0
  'A backup job': 4,
  'A session token or a virtual-host URL': 4,
  'Draining a device': 4,
  'Removing a device': 4,
  'The lineage of a VM': 4,
} as const;

export type Feature = keyof typeof featureLevels;

/** All releases have this code and this text. */
export function unknownMessage(self: HostId, type: string): HoldfastError {
  return new HoldfastError('bad-request', `${self} knows no message "${type}"`);
}

/** Whether a request has failed because its receiver's release does not know it. */
export function isFromOlderRelease(error: unknown): boolean {
  return isError(error, 'bad-request') && error.message.includes('knows no message');
}
