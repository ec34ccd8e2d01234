// Checks what users' operations have left at the end of a run: every task has ended, every clone can be read, no change of a
// definition has undone another, every suspended VM resumes, and each backup job has tried each running VM, once.

import type { VmId } from '../../../model/ids.ts';
import { hasTaskEnded } from '../../../model/operations/task.ts';
import { isSuspendedByUser } from '../../../model/snapshots/saved-memory.ts';
import { specOf } from '../../../model/vm/vm.ts';
import type { Point } from '../../../ports/probe.ts';
import type { Ledger } from '../../checkers/ledger.ts';
import { ask } from '../../run/steps.ts';
import { type Machine, type Observer } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';

export class OperationAudit implements Observer {
  readonly #world: World;
  readonly #ledger: Ledger;
  /** The tags that each VM has ever had. Steps only add tags. */
  readonly #tags = new Map<VmId, Set<string>>();
  #tasks = ['no host lists its tasks'];

  constructor(world: World, ledger: Ledger) {
    this.#world = world;
    this.#ledger = ledger;
    world.observe(this);
  }

  reached(_machine: Machine, point: Point): void {
    if (point.at !== 'register.committed' || point.record.kind !== 'namespace') return;
    const { vm } = point.record;
    for (const tag of specOf(point.record).tags ?? []) {
      this.#tags.set(vm, (this.#tags.get(vm) ?? new Set<string>()).add(tag));
    }
  }

  /** Call it repeatedly, and only if no host or data is permanently lost. `hasPlace`: the VM's rules allow a host. */
  problems(hasPlace: (vm: VmId) => boolean): string[] {
    const world = this.#world;
    void world
      .manager()
      ?.tasks.list()
      .then(({ tasks }) => {
        const active = tasks.filter((task) => !hasTaskEnded(task));
        this.#tasks = active.map((task) => `"${task.title}" does not end: ${task.progress.text}`);
      });
    const problems = [...this.#tasks, ...this.#jobProblems()];
    for (const [name, why] of world.copies.unread) problems.push(`${name} cannot be read: ${why}`);
    for (const record of this.#ledger.namespaces()) {
      const { vm, name } = record;
      const spec = specOf(record);
      for (const tag of this.#tags.get(vm) ?? []) {
        if (spec.tags?.includes(tag) !== true) problems.push(`${name} has lost its tag ${tag}`);
      }
      if (record.binned !== undefined || !isSuspendedByUser(spec) || !hasPlace(vm)) continue;
      problems.push(`${name} does not resume`);
      void ask(
        world,
        `the user of ${name}`,
        null,
        async (manager) => (await manager.startVm(vm, {})).power,
      );
    }
    return problems;
  }

  #jobProblems(): string[] {
    const { copies, machines } = this.#world;
    const repeated = copies.backups.filter((one, index) => copies.backups.indexOf(one) < index);
    const open = machines.flatMap(({ host, guests }) =>
      (host?.manager.backupJobs.known() ?? []).flatMap(({ name, vms }) =>
        vms
          .filter(({ vm }) => guests.get(vm as VmId)?.state === 'running')
          .filter(({ state }) => state === 'waiting' || state === 'running')
          .map(({ vmName, state }) => `the backup of ${vmName} by ${name} is still ${state}`),
      ),
    );
    return [...repeated.map((one) => `the backup ${one} was made twice`), ...open];
  }
}
