// Schema of the cluster model: all that decides a failover, and no secrets, addresses or paths.

import { Type } from 'typebox';
import { deviceBuses } from '../../model/passthrough/host-device.ts';
import { timingProfiles } from '../../model/settings/timing-profile.ts';
import type { HaRules } from '../../model/vm/vm.ts';
import {
  boolean,
  closed,
  field,
  HostIdText,
  type Infer,
  integer,
  number,
  objectOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
} from '../common.ts';
import { haRules } from '../vm/settings.ts';

const Size = closed({ cpus: integer('Number of CPUs.'), memoryBytes: number('Memory.') });

const Host = closed({
  name: field(HostIdText, 'Name of the host.'),
  kind: field(Type.Enum(['full', 'witness']), 'A witness only votes.'),
  site: textOrNull('Its failure domain.'),
  isUp: boolean('It is reachable on both networks, and its store works.'),
  isDraining: boolean('It is in maintenance or is shutting down.'),
  capacity: field(Size, 'What it has for guests; 0 if that is unknown.'),
  accelerator: textOrNull('Such as `kvm`.'),
  hasFenceAgent: optional(Type.Literal(true), 'It has a fence agent without a known problem.'),
  poolDevices: Type.Optional(
    field(
      Type.Record(Type.String(), Type.Number()),
      'Its usable devices in each pool, free or not.',
    ),
  ),
});

const StoredObject = closed({
  disk: textOrNull('Name of the disk; null for the namespace object.'),
  partOf: textOrNull('The disk whose policy it follows, if it is part of a snapshot.'),
  failuresToTolerate: integer('From its policy.'),
  replicas: texts('The hosts with its data.'),
  voters: texts('The hosts that vote on it.'),
  isPinned: boolean('It was pinned to fewer sites than it could span.'),
});

const Quorum = closed({
  disk: textOrNull('Name of the disk; null for the namespace object.'),
  of: field(Type.Enum(['replicas', 'voters']), 'In-sync replicas, or voters.'),
  hosts: field(Type.Array(HostIdText), 'The reachable hosts that have them.'),
  spare: integer('How many of these hosts may fail.'),
});

const Vm = closed({
  name: text('Name of the VM.'),
  host: textOrNull('Where it runs; null if on no host that is up.'),
  isProtected: boolean('HA keeps it running.'),
  size: field(Size, 'What it runs with.'),
  nextSize: field(Size, 'What it gets at its next start.'),
  rules: field(Type.Unsafe<HaRules>(closed(haRules)), 'Its restart and placement rules.'),
  unsuitableHosts: objects('The hosts that cannot run it.', {
    host: text('Name of the host.'),
    lacks: text('Such as `bridge br0`.'),
  }),
  networks: Type.Optional(
    objects('The networks of its cards on bridges. Absent: it has none.', {
      bridge: text('Name of the bridge.'),
      vlan: integer('0 for none.'),
    }),
  ),
  staysWhenNetworkFails: Type.Optional(boolean('It is not migrated when one of them is cut off.')),
  pci: Type.Optional(
    texts('The pools of the PCI devices that it runs with, as a definition lists them.'),
  ),
  nextPci: Type.Optional(texts('Those of its next start. Absent: the same.')),
  usb: Type.Optional(texts('The pools of its USB devices, as in its definition.')),
  usesCeph: boolean('It has a disk on Ceph.'),
  fencedPath: optional(
    closed({ disk: text('Its name.'), hasLock: boolean('All such disks are under NFS 4 locks.') }),
    'A disk at a path for which a restart needs a proof.',
  ),
  objects: field(Type.Array(StoredObject), 'The objects that it requires.'),
  quorums: field(Type.Array(Quorum), 'What must survive for these to be accessible.'),
});

export const ClusterModelSchema = closed({
  name: text('Name of the cluster.'),
  master: textOrNull('The HA master.'),
  isDisarmed: boolean('HA is disarmed.'),
  admission: objectOrNull('The failover reserve.', {
    hostFailures: integer('The failures that it covers.'),
    siteFailure: Type.Optional(
      field(Type.Literal(true), 'It also covers the loss of any one site.'),
    ),
    action: field(Type.Enum(['warn', 'refuse']), 'What becomes of a start that breaks it.'),
  }),
  timingProfile: field(Type.Enum([...timingProfiles]), 'The timing profile.'),
  secondPath: Type.Optional(
    boolean('Storage traffic may take the HA network. Absent: the hosts have only one network.'),
  ),
  preferredSite: Type.Optional(text('The site at which VMs gather when the link to it is lost.')),
  voteRetreat: Type.Optional(boolean('Votes retreat from absent hosts. Absent: they do not.')),
  partialReplicas: Type.Optional(
    boolean('New writes get a second copy while a replica is away. Absent: they do not.'),
  ),
  timingsMs: field(
    Type.Record(Type.String(), Type.Number()),
    'The configured timings of the answering host that are not the defaults.',
  ),
  pools: Type.Optional(
    objects('The device pools that its VMs ask for. Absent: none.', {
      name: text('Name of the pool.'),
      bus: field(Type.Enum([...deviceBuses]), 'The bus of its devices.'),
      reachesOutside: boolean(
        'The guests that have its devices now are killed, not paused, when their leases end.',
      ),
    }),
  ),
  hosts: field(Type.Array(Host), 'All hosts.'),
  vms: field(
    Type.Array(Vm),
    'The VMs that run, wait for a restart, or have rules that bind others while they are off.',
  ),
});

export type ClusterModel = Infer<typeof ClusterModelSchema>;
export type ModelHost = Infer<typeof Host>;
export type ModelVm = Infer<typeof Vm>;
export type ModelObject = Infer<typeof StoredObject>;
