// Explains a VM that cannot start while its former guest may still write to a disk on NFS or a SAN.

import { byHand, run } from '../../../model/facts/advice.ts';
import { unlockedDisks, writerText } from '../../../model/storage/path-writers.ts';
import type { Obstacle } from './finding.ts';
import type { VmFacts } from './vm-facts.ts';

export function writerObstacle({ view, writers, failover }: VmFacts): Obstacle | null {
  const [writer] = writers;
  if (writer === undefined) return null;
  const { host, agent } = writer;
  const isLocked = unlockedDisks(writer, view.spec).length === 0;
  // The lock may be gone by now, which only a start finds out.
  if (isLocked && failover === null) return null;
  const details = [
    `The kernel of ${host} may still have writes of that guest, and would send them when it reaches the storage again.`,
    ...(isLocked ? ['An NFS server releases the locks of a silent host after about 90 s.'] : []),
    ...(agent === 'works' && failover !== null
      ? [
          `HA has the fence agent of ${host} switch it off, if no host hears it and most hosts agree.`,
        ]
      : []),
  ];
  const why =
    failover?.wait?.reason === 'storage' ? failover.wait.text : writerText(writer, view.spec);
  // The members of projects read this, and the agent's complaint names the controller.
  const fault = {
    none: null,
    works: null,
    faulty: `the fence agent of ${host} does not work`,
    failed: `HA has tried the fence agent of ${host}, which failed`,
  }[failover === null ? 'none' : agent];
  const test = run('Or see why its agent fails', 'POST /v1/hosts/:host/fence-agent/test', { host });
  return {
    reason: 'fence',
    awaited: `a proof that ${host} cannot write to its disks any more`,
    cause: fault === null ? why : `${why}, and ${fault}`,
    details,
    hosts: [host],
    actions: [
      run(`Switch ${host} off, and then state that`, 'POST /v1/hosts/:host/confirm-off', { host }),
      byHand(`Or bring ${host} back, and its connection to the storage`),
      ...(fault === null ? [] : [test]),
    ],
  };
}
