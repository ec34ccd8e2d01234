import { expect, it } from 'vitest';
import { limitsByDisk, limitsBySource } from './effective-limits.ts';

const withLimits = (limits: object) => ({ failuresToTolerate: 1, stripes: 1, limits });

it.each([
  [{ iops: 9 }, { iops: 5 }, {}, { iops: 5 }],
  [{ iops: 2 }, { iops: 5, bandwidth: 7 }, { iops: 2 }, { bandwidth: 7 }],
  [{ readIops: 2, writeIops: 9 }, { writeIops: 5 }, { readIops: 2 }, { writeIops: 5 }],
  [{ writeIops: 2 }, { iops: 5 }, { writeIops: 2 }, { readIops: 5 }],
  [{ writeIops: 5 }, { iops: 5 }, {}, { iops: 5 }],
  [{ iops: 9 }, { writeIops: 5 }, { readIops: 9 }, { writeIops: 5 }],
  [{ iops: 2 }, { writeIops: 5 }, { iops: 2 }, {}],
])("takes the lower of a disk's %j and its policy's %j", (limits, ofPolicy, own, policy) => {
  expect(limitsBySource({ limits, policy: withLimits(ofPolicy) })).toEqual({ own, policy });
});

it('limits only hard disks', () => {
  const policy = withLimits({ iops: 5 });
  const disks = [
    { name: 'disk0', policy },
    { name: 'cdrom', media: 'cdrom', policy },
  ];
  expect(limitsByDisk(disks)).toEqual({ disk0: { iops: 5 } });
});
