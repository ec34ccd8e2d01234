// `backup create`: creates the repository if it is new, and passes the order to the host that can read the VM, where it
// becomes a task.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { Timings } from '../../../model/limits.ts';
import type { Task } from '../../../model/operations/task.ts';
import { roundSize } from '../../../model/quantities.ts';
import type { Peer } from '../../../peer/peer.ts';
import { failing } from '../../../peer/replies.ts';
import { type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import type { StorageCatalog } from '../../../storage/api/storage.ts';
import type { Emit } from '../../../telemetry/event-log.ts';
import type { Upgrade } from '../../settings/upgrade.ts';
import type { Tasks } from '../../tasks/tasks.ts';
import { assertAccessible } from '../../vm/in-use.ts';
import type { BackupOrder, BackupRequest, CreatedBackup, RunBackup } from '../order.ts';
import { BackupJob, type BackupParts, requireRepositories } from './backup-job.ts';
import type { BackupMessages } from './messages.ts';

interface BackupsOptions extends BackupParts {
  readonly peer: Peer;
  readonly storage: StorageCatalog;
  readonly tasks: Tasks;
  readonly upgrade: Pick<Upgrade, 'require'>;
  readonly timings: Timings;
  readonly emit: Emit;
}

export class Backups {
  readonly #options: BackupsOptions;
  readonly #peer: TypedPeer<BackupMessages>;
  readonly #jobs = new Set<BackupJob>();

  constructor(options: BackupsOptions) {
    this.#options = options;
    this.#peer = typedPeer<BackupMessages>(options.peer);
    this.#peer.on('manager.backUpVm', (_from, { knowledge, order }, _payload, reply) => {
      options.storage.importEntries(knowledge);
      this.#begin(order).then((task) => reply.ok(task), failing(reply));
    });
  }

  async create(nameOrId: string, request: BackupRequest, user: string | null): Promise<Task> {
    const { self, storage, views, captures, upgrade, timings } = this.#options;
    const { repository: path, keyFile = null } = request;
    upgrade.require(2, 'A backup');
    await storage.caughtUp(); // a host that has just started may not know that the VM was powered on
    const { vm } = views.find(nameOrId);
    if (captures.hostOf(views.find(vm)) === self) assertAccessible(views.find(vm));
    const at = keyFile === null ? { path } : { path, keyFile };
    const { id } = await requireRepositories(this.#options).open(at, { create: true });
    const order = { vm, directory: path, repositoryId: id, keyFile, schedule: null, user };
    const host = captures.hostOf(views.find(vm));
    if (host === self) return this.#begin(order);
    const message = { vm, knowledge: storage.exportEntries(vm), order };
    return this.#peer.ask(host, 'manager.backUpVm', message, timings.changeTimeoutMs);
  }

  readonly run: RunBackup = (order) => {
    const { views, tasks, emit } = this.#options;
    const { vm, directory, schedule, user } = order;
    const about = { vm, name: views.find(vm).name };
    const job = new BackupJob(this.#options, order);
    const cancel = () => job.abort(new HoldfastError('stopped', 'The backup was cancelled'));
    const title = `Back up VM ${about.name} to ${directory}`;
    this.#jobs.add(job);
    return tasks.start({ kind: 'backup.create', title, vm: about, user, cancel }, async (task) => {
      try {
        const made = await job.run(task);
        const { id: backup, consistency, readBytes, storedBytes } = made;
        const details = { backup, schedule, consistency, readBytes, storedBytes };
        emit('backup.created', createdText(made), about, details);
        return made;
      } catch (error) {
        const { code, message } = asHoldfastError(error);
        const text = `The backup of VM ${about.name} to ${directory} failed: ${message}`;
        emit('backup.failed', text, about, { schedule, code });
        throw error;
      } finally {
        this.#jobs.delete(job);
      }
    });
  };

  stop(): void {
    const reason = new HoldfastError('stopped', `The daemon of ${this.#options.self} is stopping`);
    for (const job of this.#jobs) job.abort(reason);
  }

  async #begin(order: BackupOrder): Promise<Task> {
    return this.#options.tasks.get(this.run(order).id);
  }
}

function createdText({ id, vmName, directory, storedBytes, missingDisks }: CreatedBackup): string {
  const without = missingDisks.length === 0 ? '' : `, without ${missingDisks.join(', ')}`;
  return `Created backup ${id} of VM ${vmName} in ${directory} (${roundSize(storedBytes)} stored)${without}`;
}
