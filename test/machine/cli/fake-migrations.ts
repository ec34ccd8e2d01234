// The migrations of the fake manager. A test decides how each one goes on.

import type { Migrations } from '../../../src/manager/migration/migrations.ts';
import { Tasks } from '../../../src/manager/tasks/tasks.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import type { Migration, MigrationRequest } from '../../../src/model/ha/migration.ts';
import { hostId, vmId } from '../../../src/model/ids.ts';
import type { Clock } from '../../../src/ports/clock.ts';

/** The real tasks, of a host that never meets another. They never poll. */
export function loneTasks(moves: Migrations): Tasks {
  const clock: Clock = {
    now: () => performance.now(),
    wallTime: () => Date.now(),
    after: () => ({ cancel() {} }),
    defer: queueMicrotask,
  };
  const alone = { self: hostId('host-1'), peers: [], upgrade: { level: 2 }, onStop() {} };
  return new Tasks({ ...alone, clock, ha: { moves, hosts: () => [] } });
}

export class FakeMigrations implements Migrations {
  readonly calls: unknown[][] = [];
  /** Each `get` applies the next of these to the migration. */
  steps: Partial<Migration>[] = [{ phase: 'completed', endedAt: 4200, downtimeMs: 80.4 }];
  #migration: Migration | null = null;

  async start(name: string, request: MigrationRequest): Promise<Migration[]> {
    this.calls.push(['start', name, request]);
    this.#migration = {
      id: 'm1',
      vm: vmId(name),
      name,
      reason: 'user',
      phase: 'queued',
      from: hostId('host-1'),
      to: request.to ?? hostId('host-2'),
      progress: null,
      startedAt: 1000,
      endedAt: null,
      downtimeMs: null,
      error: null,
    };
    return [this.#migration];
  }

  async cancel(name: string): Promise<void> {
    this.calls.push(['cancel', name]);
    this.steps = [{ phase: 'cancelled', error: 'it was cancelled' }];
  }

  async list(): Promise<Migration[]> {
    return this.#migration === null ? [] : [this.#migration];
  }

  async get(id: string): Promise<Migration> {
    if (this.#migration?.id !== id) {
      throw new HoldfastError('unknown-object', `There is no migration ${id}`);
    }
    this.#migration = { ...this.#migration, ...this.steps.shift() };
    return this.#migration;
  }

  wait(id: string): Promise<Migration> {
    return this.get(id);
  }
}
