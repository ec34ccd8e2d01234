// Schemas of what a host is made of: its addresses, its software, and the drives and the repair of its devices.

import { Type } from 'typebox';
import {
  closed,
  field,
  type Infer,
  integer,
  integerOrNull,
  number,
  numberOrNull,
  objects,
  text,
  textOrNull,
} from '../common.ts';

export const HostAddressesSchema = closed({
  storage: text('Its address and port on the storage network.'),
  ha: text('Its address and port on the HA network.'),
  api: textOrNull('The URL of its API and web UI; null while remote access is off.'),
});

export const HostSystemSchema = closed({
  bootedAt: number('When the machine booted, in milliseconds since 1970.'),
  daemonStartedAt: number('When the daemon started, in milliseconds since 1970.'),
  uptimeMs: numberOrNull('Time since the boot; null while the host is down.'),
  daemonUptimeMs: numberOrNull('Time since the start of the daemon; null while the host is down.'),
  os: textOrNull('The operating system, such as `Debian GNU/Linux 12 (bookworm)`.'),
  kernel: text('The release of the running kernel.'),
  qemu: textOrNull('The installed version of QEMU, which new guests get; null if it uses none.'),
  node: text('The version of Node.js that runs the daemon.'),
  configFile: text('The path of its configuration file.'),
  dataDir: text('Its `dataDir`, which is on the main device.'),
});

export const DriveSchema = closed({
  name: text("The kernel's name for it, such as `nvme0n1`. A reboot may change it."),
  model: textOrNull('Its model; null if it reports none.'),
  serial: textOrNull('Its serial number; null if it reports none.'),
});

export const DeviceRepairSchema = closed({
  incoming: integer('Replicas that are being built or resynced on the device.'),
  outgoing: integer('Replicas on the device whose disks are being copied elsewhere.'),
  waiting: integer('Replicas on the device that are out of date or lost, and not being repaired.'),
  bytesDone: number('What has been copied of the incoming and outgoing replicas.'),
  bytesLeft: number('What is left to copy of them.'),
  secondsLeft: integerOrNull('Estimated time left of the slowest.'),
  disks: objects('Up to 8 of these disks, those that are being copied first.', {
    disk: text('`VM/DISK`.'),
    role: field(Type.Enum(['incoming', 'outgoing', 'waiting']), 'As the numbers above.'),
    bytesDone: number('What has been copied.'),
    bytesLeft: number('What is left to copy; 0 if that is not known yet.'),
  }),
});

export type DeviceRepair = Infer<typeof DeviceRepairSchema>;
