// Reads a VM for its OVA, on the host that sends the file. The VM may be on any host: see export-task.ts.

import { errorFrom, HoldfastError } from '../../../model/errors.ts';
import { hasTaskEnded } from '../../../model/operations/task.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import { type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import type { BackupRepositories } from '../../../ports/backup-repositories.ts';
import { pause } from '../../../ports/clock.ts';
import { requireRepositories } from '../../services/repositories/requests.ts';
import type { TaskAddress } from '../../services/tasks/registry.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { defineExportTask, type ExportOrder } from './export-task.ts';
import type { ExportContent, ExportMessages, ExportRange } from './messages.ts';

/** A read waits for its disk, which may have to evict a replica first. */
const timeoutMs = 120_000;
const pollMs = 100;

export class VmExports {
  readonly #context: ManagerContext;
  readonly #peer: TypedPeer<ExportMessages>;
  readonly #task: ReturnType<typeof defineExportTask>;

  constructor(context: ManagerContext) {
    this.#context = context;
    this.#peer = typedPeer(context.storagePeer);
    this.#task = defineExportTask(context);
  }

  repositories(): BackupRepositories {
    return requireRepositories(this.#context);
  }

  /** For the cluster file, in which a lost setting would look like one that nobody has set. */
  async settings(): Promise<Pick<ClusterSettings, 'get' | 'all'>> {
    const { settings, self } = this.#context;
    await settings.catchUp();
    if (!settings.isDamaged()) return settings;
    throw new HoldfastError('unreachable', `The settings file of ${self} was damaged`, {
      hint: 'Ask another host.',
    });
  }

  /** The caller must `finish` or `abandon` the task. */
  begin(vm: string, order: Omit<ExportOrder, 'sender'>, user: string | null): Promise<TaskAddress> {
    return this.#task.request(vm, user, () => ({ ...order, sender: this.#context.self }));
  }

  /** Waits until the task has its capture. It may follow its VM to another host meanwhile. */
  async opened({ id }: TaskAddress): Promise<TaskAddress & ExportContent> {
    const { tasks, clock } = this.#context;
    for (; ; await pause(clock, pollMs)) {
      const task = await tasks.get(id);
      if (task.error !== null) throw errorFrom(task.error);
      if (hasTaskEnded(task)) throw new HoldfastError('stopped', 'The export has ended');
      const content = await this.#peer.ask(task.host, 'export.content', { task: id }, timeoutMs);
      if (content !== null) return { id, host: task.host, ...content };
    }
  }

  read({ host, id }: TaskAddress, range: ExportRange): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const body = { task: id, ...range };
      this.#peer.request(
        host,
        'export.read',
        body,
        new Uint8Array(),
        timeoutMs,
        (error, _, bytes) => (error === null ? resolve(bytes) : reject(error)),
      );
    });
  }

  zeroBytes({ host, id }: TaskAddress, range: ExportRange): Promise<number> {
    return this.#peer.ask(host, 'export.zeroBytes', { task: id, ...range }, timeoutMs);
  }

  /** What was read counts only if this resolves. */
  async finish({ host, id }: TaskAddress): Promise<void> {
    await this.#peer.ask(host, 'export.finish', { task: id }, timeoutMs);
  }

  /** Cancels the task. If it has failed already, resolves with its error, which explains more than that of a read. */
  async abandon({ id }: TaskAddress): Promise<HoldfastError | null> {
    const { tasks } = this.#context;
    const task = await tasks.cancel(id).catch(() => tasks.get(id).catch(() => null));
    return task?.error ? errorFrom(task.error) : null;
  }
}
