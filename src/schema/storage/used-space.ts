// Schemas of the space that VMs, their disks and projects use.

import {
  closed,
  type Infer,
  integer,
  integerOrNull,
  objects,
  optional,
  text,
  textOrNull,
  VmNameOrId,
  vmIdAndName,
} from '../common.ts';

export const UsedSpaceQuerySchema = closed({
  vm: optional(VmNameOrId, 'Only this VM. The reply then has no projects.'),
});

const figures = {
  sizeBytes: integer('The provisioned size, without disks at paths.'),
  usedBytes: integerOrNull(
    'One copy of its data, with that of its snapshots. Null: a part is not measured yet, or is out of reach.',
  ),
  growthBytes: integerOrNull('The change of `usedBytes` since `growthSince`. Null: not known.'),
};

export const UsedSpaceSchema = closed({
  growthSince: integerOrNull(
    "The time of the answering host's oldest record of the last 30 days, in milliseconds since 1970. Null: it has none.",
  ),
  vms: objects('The VMs, the largest first.', {
    ...vmIdAndName,
    project: textOrNull('Its project.'),
    ...figures,
    snapshotBytes: integerOrNull('The sum of the `usedBytes` of its snapshots.'),
    disks: objects('Its disks, without those at paths.', {
      disk: text('Name of the disk.'),
      ...figures,
    }),
  }),
  projects: objects('The sums of the VMs of each project that has any, the largest first.', {
    name: text('Name of the project.'),
    ...figures,
  }),
});

export type UsedSpaceReply = Infer<typeof UsedSpaceSchema>;
export type VmSpace = UsedSpaceReply['vms'][number];
export type SpaceFigures = Pick<VmSpace, keyof typeof figures>;
