// A file share is a VM with the setting `share`, whose guest serves one of its disks over NFS 4. A service check that the
// setting implies tells the guest its clients, and passes when NFS answers. See docs/internals/file-shares.md.

import type { DiskSettings } from './disk-settings.ts';
import { exportedClients } from './share-clients.ts';

/** The guest finds the disk with the files by this serial number. */
export const shareSerial = 'holdfast-share';
export const shareProgram = '/usr/local/sbin/holdfast-share';

/** The exit statuses of that program. */
export const shareFailures = {
  busy: [10, 'its file system is being created, checked or grown'],
  packages: [11, 'the guest has not installed nfs-kernel-server'],
  disk: [12, `the guest needs exactly one disk with the serial number ${shareSerial}`],
  mount: [13, 'its file system cannot be mounted'],
  exports: [14, 'the NFS server does not take its list of clients'],
  server: [15, 'the NFS server does not answer'],
  readOnly: [16, 'its file system has errors, and takes no writes until the VM reboots'],
  growth: [17, 'its file system cannot be grown'],
  missing: [127, 'cloud-init has not set up the guest'],
} as const;

export function shareFailureText(exitCode: number | null | undefined): string | undefined {
  return Object.values(shareFailures).find(([code]) => code === exitCode)?.[1];
}

/** The shell command that makes the guest serve exactly these clients, unless it knows those of a later `version` of the
 * VM's definition. */
export function shareCommand(clients: readonly string[] = [], version = 0): string {
  const words = exportedClients(clients).map((client) => `'${client}'`);
  return [`VERSION=${version}`, shareProgram, ...words].join(' ');
}

export function shareDisks<Disk extends DiskSettings>(disks: readonly Disk[]): Disk[] {
  return disks.filter((disk) => disk.serial === shareSerial && !('media' in disk));
}

/** A disk that is added to a share, perhaps from another one, must not be taken for the disk with its files. */
export function besideShareDisk<Disk extends DiskSettings>(
  disks: readonly Disk[],
  disk: Disk,
): Disk {
  const { serial, ...other } = disk;
  return serial === shareSerial && shareDisks(disks).length > 0 ? (other as Disk) : disk;
}

/** The short `timeo` makes a client connect again within seconds of a failover. `hard` makes it wait instead of failing. */
export function fstabLine(name: string, address: string): string {
  const host = address.includes(':') ? `[${address}]` : address;
  return `${host}:/ /mnt/${name} nfs4 hard,timeo=30,retrans=1,_netdev,x-systemd.automount 0 0`;
}

export const shareTones = {
  ready: 'good',
  starting: 'info',
  failing: 'danger',
  unknown: 'warning',
  off: 'neutral',
  down: 'danger',
} as const;
