// Explains a VM that cannot start because no host has one of its disks at paths.

import { byCommand, byHand } from '../../../model/facts/advice.ts';
import { isSameDisk, needsStableName } from '../../../model/vm/path-identity.ts';
import { named, type Obstacle } from './finding.ts';
import type { VmFacts } from './vm-facts.ts';

export function pathObstacle({ paths, ref }: VmFacts): Obstacle | null {
  const { refusals, asked, absent } = paths;
  const [first] = refusals;
  if (first === undefined || !asked.every((host) => refusals.some((it) => it.host === host)))
    return null;
  const { disk, identity } = first;
  const ofDisk = refusals.filter((it) => it.disk.name === disk.name);
  const clauses = [...Map.groupBy(ofDisk, ({ why }) => why)].map(
    ([why, some]) => `on ${named(some.map(({ host }) => host))}: ${why}`,
  );
  const isUnstable = needsStableName(disk);
  const isReplaced =
    !isUnstable &&
    absent.length === 0 &&
    ofDisk.length === asked.length &&
    ofDisk.every((it) => isSameDisk(it.identity ?? [], identity ?? []));
  const set = `disk set ${ref}/${disk.name}`;
  return {
    reason: 'storage',
    awaited: 'a host that has its disks',
    cause: `its ${disk.name}, ${disk.path}, cannot be used ${clauses.join('; ')}`,
    hosts: [...asked],
    actions: [
      byHand(`Check the mounts and devices of ${named(asked)}`),
      ...(absent.length === 0
        ? []
        : [byHand(`Bring back ${named(absent)}, which may have the disk`)]),
      byCommand(
        isUnstable
          ? 'Give the stopped VM a stable name of its device, such as one in /dev/disk/by-id'
          : 'If the disk has another path now, give that to the stopped VM',
        `${set} --path PATH`,
      ),
      ...(isReplaced
        ? [byCommand('Only if you have replaced the disk with other data', `${set} --replaced`)]
        : []),
    ],
  };
}
