// Clones of the fake manager's VMs: a new VM with a default definition.

import type { Manager } from '../../../src/manager/api.ts';

export function fakeCloning(
  manager: Pick<Manager, 'tasks' | 'vm' | 'createVm'>,
  act: (call: string, ...args: unknown[]) => Promise<unknown>,
): Manager['cloneVm'] {
  return async (source, request, user) => {
    await act('cloneVm', source, request);
    const { id: vm, name, spec } = manager.vm(source);
    const { cpus, memoryBytes, boot } = spec;
    const clone = await manager.createVm({
      name: request.name,
      cpus,
      memoryBytes,
      boot,
      disks: [],
    });
    const result = { vm: clone.id, name: clone.name, host: null, notes: [] };
    const about = { kind: 'vm.clone', title: `Clone VM ${name}`, vm: { vm, name }, user };
    return manager.tasks.get(manager.tasks.start(about, async () => result).id);
  };
}
