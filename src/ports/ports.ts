// All the ports of a host: everything that the pure core needs from outside.

import type { HostFaults } from '../model/monitoring/host-faults.ts';
import type { BackupRepositories } from './backup-repositories.ts';
import type { ScratchFiles } from './capture/scratch-files.ts';
import type { Clock } from './clock.ts';
import type { DevicePort } from './device.ts';
import type { LocalDisk } from './disk.ts';
import type { CephPort } from './disk-provider.ts';
import type { FenceDevices } from './fence-devices.ts';
import type { FloatingAddress } from './floating-address.ts';
import type { GuestConverter } from './guest-converter.ts';
import type { GuestDriver } from './guests.ts';
import type { HistoryFiles } from './history-files.ts';
import type { HostNetwork } from './host-network.ts';
import type { HostSoftware } from './host-software.ts';
import type { HostSystem } from './host-system.ts';
import type { GuestConsoles } from './hypervisor/consoles.ts';
import type { LoadPort } from './hypervisor/load.ts';
import type { ProbePorts } from './hypervisor/probe-ports.ts';
import type { ImageDownloads } from './image-downloads.ts';
import type { Keepers } from './keepers.ts';
import type { Log } from './log.ts';
import type { MachineTests } from './machine-tests.ts';
import type { MailSender, WebhookSender } from './notifications.ts';
import type { PrivateBridges } from './private-bridges.ts';
import type { Probe } from './probe.ts';
import type { Random } from './random.ts';
import type { Streams } from './streams.ts';
import type { Transport } from './transport.ts';
import type { WorkerThreads } from './workers.ts';

export interface HostPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly storageNetwork: Transport;
  readonly haNetwork: Transport;
  /** The main device. It holds the registers and the journal, and also components. */
  readonly disk: LocalDisk;
  /** Additional devices, which hold only components. */
  readonly devices?: readonly DevicePort[];
  readonly streams: Streams;
  /** Absent: disk I/O runs on the host's own thread. */
  readonly workers?: WorkerThreads | undefined;
  readonly guests: GuestDriver;
  readonly fenceDevices: FenceDevices;
  /** Absent: the host has no keeper, and holds no locks for those of other hosts. */
  readonly keepers?: Keepers;
  /** Absent if the host does not probe the networks of its guests. */
  readonly probePorts?: ProbePorts | undefined;
  /** Absent if the host cannot have private networks. */
  readonly privateBridges?: PrivateBridges | undefined;
  /** Absent if the host cannot use Ceph. */
  readonly ceph?: CephPort;
  /** Absent if the host cannot use backup repositories. */
  readonly repositories?: BackupRepositories;
  /** For a host without transfer threads, which otherwise cannot read a VM while it runs. */
  readonly scratchFiles?: ScratchFiles;
  /** The lists of changed blocks. Absent: backups read everything after a stop. */
  readonly changeFiles?: HistoryFiles;
  /** Absent if the host cannot convert guests. */
  readonly guestConverter?: GuestConverter;
  /** Absent if guests have no consoles. */
  readonly consoles?: GuestConsoles;
  /** Absent: the host keeps its events only in memory, and has them copied nowhere. */
  readonly history?: HistoryFiles;
  /** Absent: the host measures only its guests, and keeps that only in memory. */
  readonly load?: LoadPort;
  /** Absent if the host cannot make HTTP requests. */
  readonly webhookSender?: WebhookSender;
  readonly mailSender?: MailSender;
  /** Absent if the host cannot download images. */
  readonly imageDownloads?: ImageDownloads;
  /** Absent if the host cannot hold the cluster address. */
  readonly floatingAddress?: FloatingAddress;
  /** Absent if the host cannot take part in `cluster update`. */
  readonly software?: HostSoftware;
  /** Absent if the host cannot take part in `network apply`. */
  readonly hostNetwork?: HostNetwork;
  /** Absent: the host tells nothing of its software and drives. */
  readonly system?: HostSystem;
  /** Absent if the host cannot take part in `cluster qualify`. */
  readonly machineTests?: MachineTests;
  /** What the daemon lacks of its machine at present; null: nothing. */
  readonly hostFaults?: () => HostFaults | null;
  /** Observes the protocols' probe points; a no-op in production. */
  readonly probe: Probe;
  /** Ends this host and starts it again, as if its daemon had been restarted. Returns at once. */
  readonly restart: (reason: string) => void;
}
