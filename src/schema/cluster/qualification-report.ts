// The report of a qualification. It is meant to be shared, so it has numbers in place of names, and none of its sentences
// quotes an error or another program.

import { Type } from 'typebox';
import { type StepName, stepNames } from '../../model/qualification/steps.ts';
import {
  boolean,
  closed,
  DeviceClass,
  field,
  type Infer,
  integer,
  integerOrNull,
  number,
  numberOrNull,
  objectOrNull,
  objects,
  optional,
  text,
  textOrNull,
} from '../common.ts';

export const Step = Type.Unsafe<StepName>(
  Type.Enum(stepNames, { description: `one of ${stepNames.join(', ')}` }),
);

const host = integer('Number of the host, from 1.');
const hosts = (meaning: string) => field(Type.Array(Type.Integer()), meaning);

const writeSpeeds = {
  writeBytesPerSecond: number('Four sequential writes of 1 MiB at once, and a flush.'),
  writesPerSecond: number('Sixteen random writes of 4 KiB at once, and a flush.'),
  flushMs: number('Median time of one write of 4 KiB and its flush.'),
};

const FindingSchema = closed({
  code: field(
    Type.Enum([
      'host-silent',
      'link-down',
      'link-mtu',
      'link-slow',
      'device-unusable',
      'device-slow',
      'host-slow',
      'network-missing',
      'network-mtu',
      'doctor',
      'no-kvm',
      'step-failed',
      'data-wrong',
      'lease-short',
      'failover-failed',
      'writes-lost',
    ]),
    'For scripts. Later releases may add codes.',
  ),
  severity: field(Type.Enum(['failed', 'warning']), 'A warning does not fail the run.'),
  step: field(Step, 'The step that it belongs to.'),
  hosts: hosts('Numbers of the hosts that it is about.'),
  device: integerOrNull('Number of the device on that host.'),
  text: text('What is wrong, as sentences.'),
  next: text('What to do, with commands in backticks.'),
  check: optional(Type.String(), 'With the code `doctor`: the name of its check.'),
  cause: optional(
    Type.String(),
    'With the code `doctor`: what it has found, such as `no-swtpm`. Absent if the host does not say.',
  ),
});

const hardware = {
  hosts: objects('The members. What a host has not told is null.', {
    host,
    witness: boolean('Whether it only votes.'),
    machine: textOrNull('Vendor and model.'),
    firmware: textOrNull('Version and date of the BIOS or UEFI.'),
    processor: textOrNull('Model of its processors.'),
    cpus: integerOrNull('Logical CPUs.'),
    memoryBytes: integerOrNull('Its memory.'),
    cards: field(Type.Array(Type.String()), 'Driver, PCI id and speed of its network cards.'),
    os: textOrNull('The distribution.'),
    kernel: textOrNull('Release of Linux.'),
    qemu: textOrNull('Version of QEMU.'),
    holdfast: textOrNull('Release of Holdfast.'),
    compressedBytesPerSecond: numberOrNull('How fast one core compresses a fixed text.'),
  }),
  devices: objects('The devices of the hosts.', {
    host,
    device: integer('Number of the device on its host. 1 is the main device.'),
    class: field(DeviceClass, 'Its class.'),
    totalBytes: number('Its capacity.'),
    drives: objects('The drives below it.', {
      model: textOrNull('Its model.'),
      firmware: textOrNull('Its firmware.'),
      writeCache: textOrNull('`write back`, or `write through` if Linux sends it no flushes.'),
    }),
    speed: objectOrNull('Of a file, past the page cache. Null: not measured.', {
      ...writeSpeeds,
      readBytesPerSecond: number('Four sequential reads of 1 MiB at once.'),
      longestFlushMs: number('The longest of the times of `flushMs`.'),
    }),
    cuts: integer('Power cuts under writes, in this run and all before it.'),
    lostWrites: integer('Flushed writes that it has lost in them.'),
    accepted: boolean('Whether an admin has accepted that loss.'),
  }),
  links: objects('One for each direction. What was not measured is null.', {
    network: field(Type.Enum(['storage', 'ha']), 'Only `storage` if both share their addresses.'),
    from: host,
    to: host,
    bytesPerSecond: numberOrNull("Of the daemons' TLS connection."),
    roundTripMs: numberOrNull('The quickest of five pings and five TCP handshakes.'),
    mtu: integerOrNull("Of the sender's route."),
    pathMtu: integerOrNull('The largest packet that has passed.'),
  }),
  networks: objects('The networks of guests.', {
    bridge: integer('Number of the bridge, from 1.'),
    vlan: integer('0: untagged.'),
    mtu: integer('The size of the large probes.'),
    reached: hosts('Hosts whose small and large probes have come back.'),
    missing: hosts('Hosts that lack the bridge, or whose probes were lost.'),
  }),
};

const guests = {
  storage: field(Type.Enum(['built-in', 'ceph']), 'Where the disks of the test guests are.'),
  guests: objects('The first test guest of each host.', {
    host,
    accelerator: text('`kvm`, or `tcg` for emulation.'),
    bootMs: number('From the request to start it until it answered.'),
    speed: objectOrNull('Of its disk, measured before the load. Null: not measured.', writeSpeeds),
  }),
  migrations: objects('Of one writing guest.', {
    from: host,
    to: host,
    durationMs: number('From the request to its end.'),
    downtimeMs: numberOrNull('For how long the guest was paused.'),
  }),
  failovers: objects('One for each drill of a host that ran guests.', {
    host,
    guests: integer('Guests that were killed.'),
    runsAfterMs: numberOrNull('From the failure until the last ran again. Null: one did not.'),
  }),
  load: objectOrNull('Null: the load has not begun.', {
    guests: integer('Guests that wrote.'),
    durationMs: number('For how long.'),
    writes: integer('Flushed writes of 4 KiB, which were all read back.'),
    samples: objects('At most 120, in order.', {
      atMs: number('The end of its period, from the beginning of the load.'),
      writesPerSecond: number('Of all guests.'),
      marginMs: numberOrNull('The least time that a lease had left when it was renewed.'),
    }),
  }),
  leases: objectOrNull('During the load and the drills. Null: the load has not run to its end.', {
    profile: text('The timing profile in force.'),
    idealMarginMs: number('What a lease has left at a renewal without any delay.'),
    marginMs: number('The least that any had left. At 0 its guest is paused.'),
    delayMs: number('The longest delay of a renewal, or stall of a daemon.'),
    fastLimitMs: number('The longest `delayMs` at which the profile `fast` counts as safe.'),
    fastIsSafe: boolean('Whether `delayMs` is within that.'),
  }),
};

export const outcome = field(
  Type.Enum(['running', 'passed', 'failed', 'incomplete', 'cancelled', 'interrupted']),
  '`passed` allows warnings. `incomplete`: nothing has failed, but a wanted step has not run on all hosts. `interrupted`: the daemon that led it has ended, or an update or a change of the networks has begun.',
);

export const QualificationReportSchema = closed({
  outcome,
  startedAt: number('Milliseconds since 1970.'),
  durationMs: number('Until its end, or so far.'),
  steps: objects('All steps, in order.', {
    step: field(Step, 'Its name.'),
    wanted: boolean('Whether it was asked for, and applies to this cluster.'),
    status: field(
      Type.Enum(['notRun', 'running', 'passed', 'warning', 'failed', 'incomplete']),
      '`incomplete`: a part of it has not run.',
    ),
    note: text('What it has shown, or why it has not run, as sentences. It may be empty.'),
    durationMs: numberOrNull('Null unless it has ended.'),
  }),
  findings: field(Type.Array(FindingSchema), 'Failures first.'),
  ...hardware,
  ...guests,
});

export type QualificationReport = Infer<typeof QualificationReportSchema>;
export type QualificationFinding = Infer<typeof FindingSchema>;
