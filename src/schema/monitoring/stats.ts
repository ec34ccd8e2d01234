// Schemas of `GET /v1/vms/:vm/stats`: the recent load of a VM, for charts.

import { Type } from 'typebox';
import {
  closed,
  field,
  type Infer,
  integer,
  nullable,
  optional,
  text,
  textOrNull,
} from '../common.ts';

const measured = (meaning: string) => field(nullable(Type.Number()), meaning);

export const VmStatsQuerySchema = closed({
  after: optional(
    Type.String({ pattern: '^\\d{1,15}$', description: 'a time in milliseconds since 1970' }),
    'Return only samples with a later `at`.',
    'all samples',
  ),
});

const VmSampleSchema = closed({
  at: integer('End of the interval, in milliseconds since 1970.'),
  cpuPercent: measured('CPU time of the guest; 100 if all its CPUs are busy. Null: not measured.'),
  diskReadBytesPerSecond: measured('Reads from its disk objects; not those at a path or on Ceph.'),
  diskWriteBytesPerSecond: measured('Writes to its disk objects.'),
  networkReceiveBytesPerSecond: measured('Traffic to the guest, on its bridged NICs.'),
  networkTransmitBytesPerSecond: measured('Traffic from the guest, on its bridged NICs.'),
  memoryUsedBytes: optional(
    Type.Integer(),
    'Memory that the guest cannot free, if it reports that through a balloon device.',
  ),
  memoryTotalBytes: optional(Type.Integer(), 'Memory that the guest manages, if it reports that.'),
});

export const VmStatsSchema = closed({
  vm: text('Id of the VM.'),
  name: text('Name of the VM.'),
  host: textOrNull('Host that runs it; null if none does, and then there are no samples.'),
  intervalMs: integer('Time between samples.'),
  samples: field(
    Type.Array(VmSampleSchema),
    'Oldest first: at most 15 minutes, since the VM came to this host.',
  ),
});

export type VmStatsReply = Infer<typeof VmStatsSchema>;
