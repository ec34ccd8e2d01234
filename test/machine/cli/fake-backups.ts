// `backup create` of the fake manager. Nothing is written.

import type { Manager } from '../../../src/manager/api.ts';
import type { CreatedBackup } from '../../../src/manager/backup/order.ts';

export function fakeCreateBackup(
  manager: Pick<Manager, 'tasks' | 'vm'>,
  act: (call: string, ...args: unknown[]) => Promise<unknown>,
): Manager['createBackup'] {
  return async (nameOrId, request) => {
    await act('createBackup', nameOrId, request);
    const { id: vm, name } = manager.vm(nameOrId);
    const made: CreatedBackup = {
      id: '20270131-020000-5f3a9c1e',
      vm,
      vmName: name,
      directory: request.repository,
      consistency: 'crash',
      consistencyNote: 'the guest runs no guest agent',
      incremental: true,
      sizeBytes: 2 ** 30,
      readBytes: 2 ** 22,
      storedBytes: 2 ** 20,
      missingDisks: [],
    };
    const about = { kind: 'backup.create', title: `Back up VM ${name}`, vm: { vm, name } };
    return manager.tasks.get(manager.tasks.start(about, async () => made).id);
  };
}
