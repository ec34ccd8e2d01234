// Schemas of the I/O limits of a disk or a storage policy.

import { type TSchema, Type } from 'typebox';
import { bandwidthRange, maxIops } from '../../model/disk-limits.ts';
import { between, closed, optional } from '../common.ts';

export const Iops = between(1, maxIops);

export const Bandwidth = Type.Integer({
  minimum: bandwidthRange.minBytes,
  maximum: bandwidthRange.maxBytes,
  description: 'a whole number of bytes per second from 256 KiB to 1 TiB',
});

/** The keys of a disk's limits, with these schemas for their values. */
export function limitsSchema<Requests extends TSchema, Bytes extends TSchema>(
  requests: Requests,
  bytes: Bytes,
) {
  return closed({
    iops: optional(requests, 'Requests per second. Excludes `readIops` and `writeIops`.'),
    readIops: optional(requests, 'Reads per second.'),
    writeIops: optional(requests, 'Writes per second.'),
    bandwidth: optional(bytes, 'Bytes per second. Excludes `readBandwidth` and `writeBandwidth`.'),
    readBandwidth: optional(bytes, 'Bytes read per second.'),
    writeBandwidth: optional(bytes, 'Bytes written per second.'),
  });
}
