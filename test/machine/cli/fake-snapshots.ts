// The snapshots of the fake manager's VMs. They are only listed: no disk is behind them.

import type { Manager } from '../../../src/manager/api.ts';
import { snapshotNamed } from '../../../src/model/snapshots/chain.ts';
import {
  assertMayRevert,
  newSnapshot,
  withNewSnapshot,
} from '../../../src/model/snapshots/edits.ts';
import type { VmSnapshot } from '../../../src/model/vm/vm.ts';

export function fakeSnapshots(
  manager: Pick<Manager, 'tasks' | 'vm'>,
  act: (call: string, ...args: unknown[]) => Promise<unknown>,
): Manager['snapshots'] {
  const all = new Map<string, readonly VmSnapshot[]>();
  let lastId = 0;
  const specOf = (vm: string) => {
    const { id, spec } = manager.vm(vm);
    return { ...spec, snapshots: all.get(id) ?? [] };
  };
  const done = (kind: string, vm: string, snapshot: string, left: readonly VmSnapshot[]) => {
    const { id, name } = manager.vm(vm);
    all.set(id, left);
    const about = { kind, title: `${kind} ${name}`, vm: { vm: id, name }, user: null };
    return manager.tasks.get(manager.tasks.start(about, async () => ({ snapshot })).id);
  };
  return {
    list: async (vm) => specOf(vm).snapshots,
    async create(vm, request) {
      await act('createSnapshot', vm, request);
      lastId += 1;
      const facts = { id: lastId, createdAtMs: 1_700_000_000_000, guest: 'running' } as const;
      const made: VmSnapshot = { ...newSnapshot(specOf(vm), request, facts), state: 'ready' };
      return done(
        'snapshot.create',
        vm,
        made.name,
        withNewSnapshot(specOf(vm), made).snapshots ?? [],
      );
    },
    async revert(vm, name, removeLater) {
      await act('revertSnapshot', vm, name, removeLater);
      const { id } = assertMayRevert(specOf(vm), name, removeLater);
      return done(
        'snapshot.revert',
        vm,
        name,
        specOf(vm).snapshots.filter((it) => it.id <= id),
      );
    },
    async remove(vm, name) {
      await act('removeSnapshot', vm, name);
      const { id } = snapshotNamed(specOf(vm), name);
      return done(
        'snapshot.remove',
        vm,
        name,
        specOf(vm).snapshots.filter((it) => it.id !== id),
      );
    },
  };
}
