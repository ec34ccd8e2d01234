// The task of `disk move`.

import type { HostId } from '../../model/ids.ts';
import { destinationText, type MoveDestination } from '../../model/storage/disk-move.ts';
import { builtInStorage } from '../../model/storage/storage.ts';
import { formatOf, isPlainPath } from '../../model/vm/path-disk.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Runner } from '../../runner/api.ts';
import type { DiskMoveRequest, Manager, Policies } from '../api.ts';
import type { TaskDispatcher } from '../tasks/dispatcher.ts';
import { refused } from '../vm/refused.ts';
import { createSharedPathCheck } from './shared-path.ts';

interface MoveOrder {
  readonly disk: string;
  readonly to: MoveDestination;
}

export function createDiskMoving(options: {
  readonly dispatcher: TaskDispatcher;
  readonly peer: Peer;
  readonly runner: Pick<Runner, 'diskMoves' | 'providers'>;
  /** The members that are no witnesses. */
  readonly vmHosts: () => readonly HostId[];
  readonly policies: Policies;
}): Manager['moveDisk'] {
  const { dispatcher, peer, runner, vmHosts, policies } = options;
  const assertShared = createSharedPathCheck(peer, runner.providers.paths, vmHosts);
  const move = dispatcher.define<MoveOrder, { disk: string; to: string }>({
    kind: 'disk.move',
    level: 2,
    feature: 'Moving a disk',
    message: 'manager.moveDisk',
    whileOff: 'lockHolder',
    describe: ({ name }, { disk, to }) => ({
      title: `Move ${name}/${disk} to ${destinationText(to)}`,
    }),
    admit: ({ vm }, { disk, to }) => runner.diskMoves.check(vm, disk, to),
    addsObjectsTo: ({ vm }) => vm,
    async work({ vm }, { disk, to }, task) {
      task.progress('Creating the target');
      await runner.diskMoves.move(vm, { disk, to, assertShared }, task.control);
      return { disk, to: destinationText(to) };
    },
  });
  return (nameOrId, disk, request, user) =>
    move.request(nameOrId, user, async () => ({
      disk,
      to: await destinationOf(request, policies),
    }));
}

async function destinationOf(
  { to, policy }: DiskMoveRequest,
  policies: Policies,
): Promise<MoveDestination> {
  if (to === builtInStorage) return { policy: await policies.resolve('policy', policy) };
  if (policy !== undefined) throw refused('policy', `only ${builtInStorage} has policies`);
  if (!to.includes('/')) return { storage: to };
  if (!isPlainPath(to)) throw refused('to', 'a path must be absolute, without . or ..');
  if (formatOf(to) !== 'raw') throw refused('to', 'the new file is a raw image, not qcow2');
  return { path: to };
}
