// Schemas of the load of VMs and hosts.

import { Type } from 'typebox';
import { loadRangeNames } from '../../model/monitoring/load-ranges.ts';
import {
  closed,
  field,
  forCluster,
  type Infer,
  integer,
  numberOrNull,
  objects,
  optional,
  text,
  textOrNull,
  vmIdAndName,
} from '../common.ts';

export const StatsQuerySchema = closed({
  range: optional(
    Type.Enum([...loadRangeNames], { description: 'hour, day or month' }),
    'The last hour in samples of 10 s, the last day in averages of 5 minutes, or the last 30 days in averages of 2 hours.',
    'the last 15 minutes',
  ),
  after: optional(
    Type.String({ pattern: '^\\d{1,15}$', description: 'a time in milliseconds since 1970' }),
    'Return only samples with a later `at`.',
    'all samples',
  ),
});

const VmSampleSchema = closed({
  at: integer('End of the interval, in milliseconds since 1970.'),
  cpuPercent: numberOrNull(
    'CPU time of the guest; 100 if all its CPUs are busy. Null: not measured.',
  ),
  diskReadBytesPerSecond: numberOrNull('Reads from its disks.'),
  diskWriteBytesPerSecond: numberOrNull('Writes to its disks.'),
  diskIops: optional(Type.Number(), 'Reads and writes in a second.'),
  diskReadLatencyMs: optional(Type.Number(), 'Mean time of a read. Absent if none has ended.'),
  diskWriteLatencyMs: optional(Type.Number(), 'Mean time of a write. Absent if none has ended.'),
  diskFlushLatencyMs: optional(Type.Number(), 'Mean time of a flush. Absent if none has ended.'),
  networkReceiveBytesPerSecond: numberOrNull('Traffic to the guest, on its bridged cards.'),
  networkTransmitBytesPerSecond: numberOrNull('Traffic from the guest, on its bridged cards.'),
  memoryUsedBytes: optional(
    Type.Integer(),
    'Memory that the guest cannot free, if it reports that through a balloon device.',
  ),
  memoryTotalBytes: optional(Type.Integer(), 'Memory that the guest manages, if it reports that.'),
});

const HostSampleSchema = closed({
  at: VmSampleSchema.properties.at,
  cpuPercent: numberOrNull('CPU time of the whole machine; 100 if all its CPUs are busy.'),
  diskReadBytesPerSecond: numberOrNull('Reads from its physical disks. Null: not measured.'),
  diskWriteBytesPerSecond: numberOrNull('Writes to them.'),
  networkReceiveBytesPerSecond: numberOrNull('Traffic to its physical network cards.'),
  networkTransmitBytesPerSecond: numberOrNull('Traffic from them.'),
  memoryUsedBytes: optional(Type.Integer(), 'Memory that the kernel cannot free.'),
  memoryTotalBytes: optional(Type.Integer(), 'Memory of the machine.'),
});

export const VmStatsSchema = closed({
  ...vmIdAndName,
  host: textOrNull('Host that runs it; null if none does.'),
  intervalMs: integer('Time between samples.'),
  samples: field(
    Type.Array(VmSampleSchema),
    'Oldest first. With `range` from all hosts that it ran on, otherwise only from `host`.',
  ),
  unreachable: optional(
    Type.Array(Type.String()),
    'With `range`: the hosts that did not answer. Samples that they have are missing.',
  ),
});

export const HostStatsSchema = closed({
  host: text('Name of the host.'),
  intervalMs: integer('Time between samples.'),
  samples: field(Type.Array(HostSampleSchema), 'Oldest first.'),
});

export const ClusterLoadSchema = closed({
  hosts: forCluster(
    objects('The latest sample of each host that answered.', {
      host: text('Name of the host.'),
      ...HostSampleSchema.properties,
    }),
  ),
  vms: objects('The latest sample of each VM that runs on them.', {
    ...vmIdAndName,
    host: text('Host that runs it.'),
    ...VmSampleSchema.properties,
  }),
});

export type LoadSample = Infer<typeof VmSampleSchema>;
export type VmStatsReply = Infer<typeof VmStatsSchema>;
export type HostStatsReply = Infer<typeof HostStatsSchema>;
export type ClusterLoadReply = Infer<typeof ClusterLoadSchema>;
export type VmLoad = ClusterLoadReply['vms'][number];
