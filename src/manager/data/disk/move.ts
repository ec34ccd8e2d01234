// The task of `disk move`.

import { destinationText, type MoveDestination } from '../../../model/storage/disk-move.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import { formatOf, isPlainPath } from '../../../model/vm/path-disk.ts';
import type { DiskMoveRequestBody } from '../../../schema/storage/disk.ts';
import type { Policies } from '../../context/policy/policies.ts';
import { refused } from '../../refused.ts';
import { assertNoFormerWriter } from '../../services/vm/former-guests.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { createSharedPathCheck } from './shared-path.ts';

interface MoveOrder {
  readonly disk: string;
  readonly to: MoveDestination;
}

export function createDiskMoving(context: ManagerContext) {
  const { dispatcher, runner, policies } = context;
  const assertShared = createSharedPathCheck(context);
  const move = dispatcher.define<MoveOrder, { disk: string; to: string }>({
    kind: 'disk.move',
    message: 'manager.moveDisk',
    whileOff: 'lockHolder',
    describe: ({ name }, { disk, to }) => ({
      title: `Move ${name}/${disk} to ${destinationText(to)}`,
    }),
    admit(view, { disk, to }) {
      runner.diskMoves.check(view.vm, disk, to);
      assertNoFormerWriter(context, view, disk);
    },
    addsObjectsTo: ({ vm }) => vm,
    async work({ vm }, { disk, to }, task) {
      task.progress('Creating the target');
      await runner.diskMoves.move(vm, { disk, to, assertShared }, task.control);
      return { disk, to: destinationText(to) };
    },
  });
  return (nameOrId: string, disk: string, request: DiskMoveRequestBody, user: string | null) =>
    move.request(nameOrId, user, async ({ spec }) => {
      const to = await destinationOf(request, policies);
      await context.projectLimits.assertPlace(spec, to);
      return { disk, to };
    });
}

export async function destinationOf(
  { to, policy }: DiskMoveRequestBody,
  policies: Policies,
): Promise<MoveDestination> {
  if (to === builtInStorage) return { policy: await policies.resolve('policy', policy) };
  if (policy !== undefined) throw refused('policy', `only ${builtInStorage} has policies`);
  if (!to.includes('/')) return { storage: to };
  if (!isPlainPath(to)) throw refused('to', 'a path must be absolute, without . or ..');
  if (formatOf(to) !== 'raw') throw refused('to', 'the new file is a raw image, not qcow2');
  return { path: to };
}
