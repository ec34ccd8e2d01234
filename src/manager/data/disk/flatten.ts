// The task of `disk flatten`.

import { HoldfastError } from '../../../model/errors.ts';
import { rbdDisks } from '../../../model/vm/vm.ts';
import type { DiskFlattened } from '../../../schema/storage/disk.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { diskNamed } from '../../disk-named.ts';
import type { ManagerContext } from '../../shared-context.ts';

export function createDiskFlattening({ dispatcher, runner }: ManagerContext) {
  const flatten = dispatcher.define<{ disk: string }, DiskFlattened>({
    kind: 'disk.flatten',
    message: 'manager.flattenDisk',
    whileOff: 'lockHolder',
    describe: ({ name }, { disk }) => ({ title: `Flatten ${name}/${disk}`, bytesVerb: 'copied' }),
    check: (view, { disk }) => assertOnCeph(view, disk),
    async work({ vm }, { disk }, { control }) {
      return { disk, wasLinked: await runner.flattenDisk(vm, disk, control) };
    },
  });
  return (nameOrId: string, disk: string, user: string | null) =>
    flatten.request(nameOrId, user, () => ({ disk }));
}

function assertOnCeph({ name, spec }: VmView, wanted: string): void {
  if (rbdDisks([diskNamed(spec, wanted)]).length > 0) return;
  const text = `Cannot flatten ${name}/${wanted}: only a disk of the VM on Ceph can be linked`;
  throw new HoldfastError('bad-request', text, { hint: '' });
}
