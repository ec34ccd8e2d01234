// The schema of a host's configuration file: its check, its type and the text of docs/reference/configuration.md.

import Type, { type Static, type TString } from 'typebox';
import { addressSyntax, defaultPorts } from '../model/address.ts';
import { defaultDeviceClass, deviceClasses } from '../model/device.ts';
import {
  limits,
  type TimingKey,
  type TimingName,
  timingKey,
  timingNames,
  timings,
} from '../model/limits.ts';
import { hostNameRule, labelRule } from '../model/names.ts';
import { durationSyntax, formatDuration, sizeSyntax } from '../model/quantities.ts';
import { logLevels } from '../platform/log.ts';
import { defaultFirstUid, firstUidRange, uidCount } from '../qemu/jail/uids.ts';
import { field, optional } from '../schema/common.ts';
import { defaultOvercommitRatio } from '../storage/devices/fullness.ts';

const text = (expected: string) => Type.String({ description: expected, minLength: 1 });
const path = text('a path');
const address = text(addressSyntax);
const size = Type.Union([Type.String(), Type.Integer({ minimum: 0 })], { description: sizeSyntax });
const percent = Type.Integer({
  minimum: 1,
  maximum: 100,
  description: 'a whole number of percent, 1 to 100',
});
const duration = text(durationSyntax);
const name = text(labelRule.syntax);

function choice<const Values extends readonly string[]>(values: Values) {
  const description = `one of ${values.join(', ')}`;
  return Type.Unsafe<Values[number]>({ type: 'string', enum: [...values], description });
}

function group<Properties extends Type.TProperties>(properties: Properties) {
  const description = `a group of keys: ${Object.keys(properties).join(', ')}`;
  return Type.Object(properties, { additionalProperties: false, description });
}

const timingMeanings: Readonly<Record<TimingName, string>> = {
  heartbeatInterval: 'Time between two heartbeats, for each pair of hosts and each network.',
  leaseDuration:
    "How long a host's locks are protected after its last heartbeat. Failover waits for this.",
  safetyMargin:
    'A host pauses its guests this long before its lease expires. It covers clock drift and the time to pause, which is over 200 ms if a guard does not respond.',
  suspectAfter: 'Silence after which HA suspects a host and storage treats it as unreachable.',
  failAfter: 'Silence after which HA declares a host failed.',
  componentTimeout: 'A replica that does not answer for this long leaves the in-sync set.',
  finishAfter:
    'A voter that sees no commit of an accepted change for this long completes the change itself.',
  registerTimeout: "Timeout of one message of the consensus protocol for an object's record.",
  changeTimeout: "Timeout of a change to an object's record, with all retries.",
  directorySync: 'Interval at which two hosts compare their object directories.',
  resyncRetry: 'Interval between attempts to resynchronise an absent replica.',
  repairDelay:
    'After a host or device has been away this long, its replicas and votes are rebuilt elsewhere. A dead drive does not wait for it.',
  retreatDelay:
    'After a host has been away this long, its votes retreat to the hosts that are left.',
  partialDelay:
    'After a replica has been away this long, a partial replica takes the writes that would otherwise have a single copy.',
  repairInterval: 'Interval between checks for objects that need repair.',
  slowDeviceAfter:
    'A device that is much slower than its peers for this long is reported and avoided. After five times as long its replicas move.',
  bitmapClear: 'Idle time after which bits of the write-intent bitmap are cleared.',
  tombstoneAge:
    'How long a host keeps the tombstone of a deleted object before it agrees to drop it.',
  tombstoneInterval: 'Interval between checks for tombstones to drop.',
  scrubInterval: 'Period in which every block on the host is checked against its checksum.',
  agingInterval:
    "Interval at which a device's generation advances. A device restored from a snapshot younger than this is not detected.",
  guestSilentAfter: 'A guest whose heartbeats stop for this long is reported as silent.',
  guestHungAfter:
    'A silent guest is hung after this much more time without heartbeats, disk I/O, network traffic or passing checks. Keep it above 16 s, the longest that QEMU waits to reconnect a disk.',
  powerOffGrace:
    'How long `vm stop` and `vm reboot` wait for the guest to shut down before they kill it.',
};

const timingProperties = Object.fromEntries(
  timingNames.map((name) => [
    timingKey(name),
    optional(duration, timingMeanings[name], `\`${formatDuration(timings[`${name}Ms`])}\``),
  ]),
) as Record<TimingKey, Type.TOptional<TString>>;

const addressAdvice =
  'Prefer a number, or a name in `/etc/hosts`: the name server may be a VM. After the host has joined, `0.0.0.0` or `[::]` listens on all addresses.';

const tls = group({
  ca: field(path, 'Certificate of the cluster CA.'),
  certificate: field(path, "This host's certificate."),
  key: field(path, "This host's private key."),
  caKey: optional(
    path,
    'Key of the cluster CA. Only a host with it can create join tokens.',
    '`ca.key` in `dataDir`, if the host was given the key',
  ),
});

const capacity = group({
  cpus: optional(
    Type.Integer({ minimum: 0, description: 'a number of CPUs' }),
    'CPUs offered to guests.',
    'all',
  ),
  memory: optional(
    size,
    "Memory offered to VMs, including QEMU's own. Huge pages are counted apart.",
    '90% of the memory outside the pools of huge pages',
  ),
  disk: optional(
    size,
    'Space that replicas may use on the main device, which holds `dataDir`.',
    'all',
  ),
  diskClass: optional(
    choice(deviceClasses),
    'Class of the main device.',
    `\`${defaultDeviceClass}\``,
  ),
  nearFullAtPercent: optional(
    percent,
    'Utilisation from which an event and `host list` report a device.',
    `\`${limits.nearFullAtPercent}\``,
  ),
  fullAtPercent: optional(
    percent,
    'Utilisation from which a device takes no new objects. Existing ones can grow to the last byte.',
    `\`${limits.fullAtPercent}\``,
  ),
  overcommitRatio: optional(
    Type.Number({ minimum: 1, maximum: 1_000_000, description: 'a number from 1 to 1000000' }),
    'Multiple of its capacity up to which a device is provisioned with new disks. Within it, a thin disk may exceed the free space.',
    `\`${defaultOvercommitRatio}\`, and disks that fit into the free space are accepted beyond it`,
  ),
});

const device = group({
  path: field(path, 'Mount point of a local file system.'),
  class: field(choice(deviceClasses), 'Device class, which storage policies can ask for.'),
  capacity: optional(size, 'Space that replicas may use on it.', 'all'),
  id: optional(
    text('the id of a device'),
    'Written by `host add-device`. It identifies the device while that cannot be read.',
  ),
});

const image = group({
  kernel: field(path, 'Kernel image.'),
  initrd: optional(path, 'Initial RAM disk.'),
  append: optional(Type.String({ description: 'a kernel command line' }), 'Kernel command line.'),
});

const hypervisor = group({
  driver: optional(
    choice(['qemu', 'process']),
    '`process` is for tests: guests are plain processes that act like the built-in guest.',
    '`qemu`',
  ),
  accelerator: optional(
    choice(['auto', 'kvm', 'tcg']),
    '`auto` uses KVM, and emulates (TCG) if KVM does not work.',
    '`auto`',
  ),
  numa: optional(
    Type.Boolean({ description: 'true or false' }),
    'Whether guests with huge pages prefer one NUMA node of this host. Otherwise Linux places them.',
    '`true`',
  ),
  jail: optional(
    Type.Boolean({ description: 'true or false' }),
    "Whether a daemon that is root runs each QEMU as an unprivileged user, with access only to its own VM's files.",
    '`true`',
  ),
  firstUid: optional(
    Type.Integer({
      ...firstUidRange,
      description: `a number from ${firstUidRange.minimum} to ${firstUidRange.maximum}`,
    }),
    `First of the ${uidCount} uids and gids of jailed guests, which nothing else may use. It must be a multiple of ${uidCount}.`,
    `\`${defaultFirstUid}\``,
  ),
  networkProbes: optional(
    Type.Boolean({ description: 'true or false' }),
    "Whether a daemon that is root exchanges probe frames with the other hosts on the guests' bridges and VLANs. Its uplinks are watched either way.",
    '`true`',
  ),
  images: optional(
    Type.Record(Type.String(), image, { description: 'boot images by their names' }),
    'Kernels that VMs can boot directly with `--boot NAME`. `cluster init` and `host join` add `counter` if it is built. The name `disk` is reserved.',
  ),
});

const backup = group({
  threads: optional(
    Type.Integer({ minimum: 1, maximum: 256, description: 'a number from 1 to 256' }),
    'Threads that hash, compress and encrypt for backups, restores, copies and verifications. Those that run at once share them, and each gets from 1 to 8.',
    'half of the CPUs, from 2 to 16',
  ),
});

const log = group({
  level: optional(choice(logLevels), 'The least severe level that is logged.', '`info`'),
  file: optional(path, 'File to append to, one JSON object per line.', 'standard output'),
});

export const configSchema = group({
  cluster: field(name, 'Name of the cluster.'),
  name: field(
    text(hostNameRule.syntax),
    'Name of this host. It must match its certificate, and cannot be changed.',
  ),
  kind: optional(
    choice(['full', 'witness']),
    'A `witness` only votes; it has no data and no VMs.',
    '`full`',
  ),
  site: optional(
    name,
    'Failure domain. The replicas and voters of an object are spread across sites. It is ignored once `holdfast site set` has changed the site of this host.',
  ),
  dataDir: field(path, 'Directory of the store and of the member list.'),
  runDir: optional(
    path,
    'Directory of sockets and guest logs. It should be in memory, so that a hung device cannot stall guests; for a host under `/var/lib/NAME`, `cluster init` and `host join` write `/run/NAME`. A change takes effect when the daemon starts with no guest running.',
    '`DATADIR/run`',
  ),
  storage: group({
    address: field(
      address,
      `Address on the storage network; the default port is ${defaultPorts.storage}. ${addressAdvice}`,
    ),
    workers: optional(
      Type.Integer({
        minimum: 0,
        maximum: limits.maxWorkers,
        description: `a number from 0 to ${limits.maxWorkers}`,
      }),
      'Threads for disk I/O. Each disk uses one of them on each host, and hosts may differ. With `0`, disk I/O shares the thread of the heartbeats.',
      'half of the CPUs, rounded down to 1, 2, 3, 4, 6, 8, 12 or 16',
    ),
  }),
  ha: group({
    address: field(
      address,
      `Address on the HA network; the default port is ${defaultPorts.ha}. It must differ from \`storage.address\`, at least in the port.`,
    ),
  }),
  tls,
  api: Type.Optional(
    group({
      socket: optional(path, 'The API socket, at most 107 bytes long.', '`RUNDIR/api.sock`'),
      listen: optional(
        text('an address with a port, such as 0.0.0.0:7443'),
        'Address and port for HTTPS, while remote access is on.',
        "the host of `ha.address`, and the cluster's port",
      ),
      url: optional(
        text('a URL such as https://h1.example.com:7443'),
        'Where browsers reach this host, for login links and for moving on from a failed host.',
        'the address on which it listens',
      ),
      tls: Type.Optional(
        group({
          certificate: field(
            path,
            "Your own certificate for HTTPS, followed by its chain. Without `api.tls`, the host's certificate is used.",
          ),
          key: field(path, 'Its private key.'),
        }),
      ),
    }),
  ),
  capacity: Type.Optional(capacity),
  devices: optional(
    Type.Array(device, {
      description: 'a list of devices, each with a path and a class',
      maxItems: limits.maxDevices,
    }),
    `Up to ${limits.maxDevices} data devices besides the main one. Add them with \`holdfast host add-device\`, which also initialises them.`,
  ),
  hypervisor: Type.Optional(hypervisor),
  backup: Type.Optional(backup),
  log: Type.Optional(log),
  timings: Type.Optional(group(timingProperties)),
});

/** The configuration as written in the file. */
export type ConfigSettings = Static<typeof configSchema>;
