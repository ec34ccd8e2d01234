// The tasks of `vm cdrom insert` and `vm cdrom eject`.

import { HoldfastError } from '../../../model/errors.ts';
import { publicSource } from '../../../model/images/image.ts';
import { hasDrive } from '../../../model/vm/drives.ts';
import type { CdromName } from '../../../model/vm/vm.ts';
import type { Inserted } from '../../../schema/storage/images.ts';
import { assertKind, knownFacts } from '../../services/images/lookup.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { toCdrom } from '../../vms/definition/spec.ts';
import { policyOf } from './changes.ts';

const common = {
  whileOff: 'lockHolder',
  toleratesLostDisks: true,
} as const;

export function createDriveChanges(context: ManagerContext) {
  const { dispatcher, runner, policies, imageSources, forwarding } = context;
  const insert = dispatcher.define<{ drive: CdromName; from: string }, Inserted>({
    ...common,
    kind: 'cdrom.insert',
    message: 'manager.insertIso',
    addsObjectsTo: ({ vm }) => vm,
    describe: ({ name }, { from }) => ({ title: `Insert ${publicSource(from)} into VM ${name}` }),
    work: ({ vm, spec }, { drive, from }, task) =>
      imageSources.using(task, async (open) => {
        const { facts, copyTo } = await open(from);
        assertKind(from, facts, 'iso');
        const policy = policyOf(spec) ?? (await policies.resolve('policy', undefined));
        const iso = {
          ...toCdrom(drive, { sizeBytes: facts.sizeBytes, from }, policy),
          name: drive,
        };
        const isAttached = await runner.diskChanges.insert(vm, iso, task.control, (disk, flush) =>
          copyTo(disk).then(flush),
        );
        return { drive, isAttached };
      }),
  });
  const eject = dispatcher.define<{ drive: CdromName }, { drive: CdromName }>({
    ...common,
    kind: 'cdrom.eject',
    message: 'manager.ejectIso',
    describe: ({ name }, { drive }) => ({ title: `Eject ${name}/${drive}` }),
    check({ name, spec }, { drive }) {
      if (!hasDrive(spec, drive))
        throw new HoldfastError('bad-request', `VM ${name} has no drive ${drive}`, { hint: '' });
    },
    async work({ vm }, { drive }, { control }) {
      await runner.diskChanges.eject(vm, drive, control);
      return { drive };
    },
  });
  return {
    insertIso: forwarding.routed(
      'insertIso',
      (vm, drive: CdromName, from: string, user: string | null) =>
        insert.request(vm, user, () => {
          assertKind(from, knownFacts(context)(from), 'iso');
          return { drive, from };
        }),
    ),
    ejectIso: forwarding.routed('ejectIso', (vm, drive: CdromName, user: string | null) =>
      eject.request(vm, user, () => ({ drive })),
    ),
  };
}
