// Accepts a disk's unreadable blocks as one replica has them. The decision goes into the disk's record, and its writer
// carries it out. The task only follows that.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { HostId } from '../../../model/ids.ts';
import { roundSize } from '../../../model/quantities.ts';
import type { AcceptedBlocks } from '../../../schema/storage/disk.ts';
import type { Task } from '../../../schema/tasks.ts';
import type { ObjectInfo } from '../../replies.ts';
import type { StartedTask, TaskControl } from '../../services/tasks/registry.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { findObject } from './objects.ts';

/** The writer looks every 10 s, and the repair of a powered-off VM may have to wait for its turn. */
const stallMs = 180_000;

export async function acceptBlocks(
  context: ManagerContext,
  nameOrId: string,
  disk: string,
  host: HostId,
  user: string | null = null,
): Promise<Task<AcceptedBlocks>> {
  const { views, storage, tasks } = context;
  const { vm, name } = views.findOwner(nameOrId);
  const before = findObject(context, `${vm}/${disk}`);
  await storage.acceptBlocks(vm, disk, host);
  const spec = {
    kind: 'disk.accept',
    title: `Accept the unreadable blocks of ${name}/${disk} from ${host}`,
    vm: { vm, name },
    user,
    finalStep: 'the decision is recorded',
  };
  const started = tasks.follow(`${before.object} ${host}`, spec, outcomeOf(context, before, host));
  return tasks.stateOf(started as StartedTask<AcceptedBlocks>);
}

/** Returns the function that polls for the result. */
function outcomeOf(
  context: ManagerContext,
  before: ObjectInfo,
  host: HostId,
): (task: TaskControl) => Promise<AcceptedBlocks | null> {
  const { clock } = context;
  const name = `${before.vmName}/${before.label}`;
  let last = { bytes: before.unreadableBytes, atMs: clock.now() };
  return async (task) => {
    const { acceptingFrom, unreadableBytes } = findObject(context, before.object);
    const acceptedBytes = Math.max(0, before.unreadableBytes - unreadableBytes);
    if (acceptingFrom === undefined) return { disk: before.label, acceptedBytes, unreadableBytes };
    if (acceptingFrom !== host) {
      const text = `A later request takes the blocks of ${name} from ${acceptingFrom}`;
      throw new HoldfastError('conflict', text, { hint: '' });
    }
    if (unreadableBytes !== last.bytes) last = { bytes: unreadableBytes, atMs: clock.now() };
    if (clock.now() - last.atMs > stallMs) throw stalled(name);
    task.progress(`${roundSize(unreadableBytes)} left`);
    return null;
  };
}

function stalled(name: string): HoldfastError {
  const text = `No host has accepted a block of ${name} for ${stallMs / 60_000} minutes`;
  return new HoldfastError('inaccessible', text, {
    hint: advise`The decision stays recorded, and is carried out when the disk can be opened. ${action('GET /v1/objects/:object', { object: name })} shows its replicas.`,
  });
}
