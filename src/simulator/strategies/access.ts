// How a master learns which other hosts can reach a VM. The product asks them at that moment.
//
// `publish`: each host publishes once a second which VMs it can reach, and answers with what it published last.
// `trial`: nobody knows; every host counts as able, and the start is tried. In both, the master's own host is asked as
// in the product: only the knowledge of other hosts is in question.

import type { HaMessages } from '../../ha/messages.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import type { StorageAccess, StorageCatalog } from '../../storage/api/storage.ts';
import type { PeriodicTasks } from './periodic-tasks.ts';

const publishIntervalMs = 1000;

type Answer = (vms: readonly VmId[]) => readonly VmId[];

/** Answers with what the host published last. */
export function published(storage: StorageAccess & StorageCatalog, tasks: PeriodicTasks): Answer {
  let reached = new Set<VmId>();
  tasks.every(publishIntervalMs, () => {
    const all = storage.vms().map((view) => view.vm);
    const access = storage.accessibility(all);
    reached = new Set(all.filter((vm) => access.get(vm)?.accessible === true));
  });
  return (vms) => vms.filter((vm) => reached.has(vm));
}

export const alwaysYes: Answer = (vms) => vms;

/** Decorates the peer, below its typed view, so that `answer` handles the `ha.canReach` requests of other hosts. */
export function answering(peer: Peer, self: HostId, answer: Answer): Peer {
  return {
    ...peer,
    on(type, handler) {
      if (type !== 'ha.canReach') return peer.on(type, handler);
      peer.on(type, (from, body, payload, reply) => {
        if (from === self) return handler(from, body, payload, reply);
        const { vms } = body as Readonly<HaMessages['ha.canReach']['request']>;
        reply.ok({ vms: [...answer(vms)] });
      });
    },
  };
}
