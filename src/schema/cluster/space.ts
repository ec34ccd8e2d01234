// Schemas of the cluster's capacity, and of the forecast of a device's space.

import { Type } from 'typebox';
import {
  boolean,
  closed,
  field,
  type Infer,
  integer,
  nullable,
  number,
  numberOrNull,
  objects,
  text,
  textOrNull,
} from '../common.ts';

const forecast = {
  fullInMs: numberOrNull(
    'Time until its file system has no free space, at the present rate; null if it is not filling up.',
  ),
  bytesPerDay: number('The present rate.'),
  freeBytes: number('Free space in its file system, whatever capacity is configured.'),
  basisMs: number('The period over which the rate was measured.'),
};

export const SpaceForecastSchema = closed(forecast);

const part = { bytes: number('The space that is taken.'), bytesPerDay: number('Its growth.') };

export const SpaceUsageSchema = closed({
  rankedBy: field(
    Type.Enum(['growth', 'data', 'provisioned']),
    'The order of `vms`. With `provisioned`, a configured capacity is the limit, and replicas count with their whole size.',
  ),
  vms: objects('Up to three VMs or library images.', {
    vm: text('Its id.'),
    name: text('Its name.'),
    ...part,
    isRunning: boolean('Its guest runs.'),
  }),
  replicas: field(closed(part), 'All replicas on the device.'),
  otherFiles: field(closed(part), 'All other files in its file system.'),
  mountPoint: textOrNull('Where that file system is mounted.'),
  relief: field(
    nullable(Type.Enum(['balance', 'drain', 'moving', 'none'])),
    'How replicas could leave for other devices; null if that is not known yet.',
  ),
});

const place = { host: text('Its host.'), device: text('Its name.') };
const bytes = { usedBytes: number('What is taken.'), totalBytes: number('The capacity.') };

export const ClusterCapacitySchema = closed({
  memory: field(closed(bytes), 'The memory for guests on the connected hosts, without huge pages.'),
  cpus: field(
    closed({ used: integer('vCPUs of their VMs.'), total: integer('CPUs for guests.') }),
    'The CPUs of the connected hosts.',
  ),
  storage: field(
    closed({
      ...bytes,
      fullest: field(
        nullable(closed({ ...place, ...bytes, isFull: boolean('It takes no new objects.') })),
        'The fullest device that holds replicas, or has a warning about its space.',
      ),
      forecast: field(
        closed({
          state: field(
            Type.Enum(['unknown', 'steady', 'filling']),
            '`unknown`: no device has enough history. `steady`: none is filling up.',
          ),
          first: field(
            nullable(closed({ ...place, ...forecast })),
            'The device that will be full first; null unless the state is `filling`.',
          ),
          unknownDevices: integer('Devices with too little history.'),
        }),
        'When the first of these devices will be full.',
      ),
    }),
    'The working devices of the reachable hosts. Each replica counts.',
  ),
});

export type ClusterCapacity = Infer<typeof ClusterCapacitySchema>;
