// The schema of a host's I/O workers: the threads that carry its disk I/O.

import { closed, type Infer, integer, number, objects, text } from '../common.ts';

export const IoWorkerSchema = closed({
  index: integer('The number of the worker on its host, from 0.'),
  load: number(
    'The share of the last 5 seconds in which it was busy, from 0 to 1. It includes the replicas that other hosts write to.',
  ),
  disks: objects('The disks that the host has open in this worker, the busiest first.', {
    object: text("The id of the disk's object."),
    name: text('The VM and the disk when the disk was opened, such as `web/disk0`.'),
    load: number("The disk's part of the worker's `load`, estimated from its requests."),
  }),
});

export type IoWorkerReply = Infer<typeof IoWorkerSchema>;
