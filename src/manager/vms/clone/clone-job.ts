// One clone, on the host that can read its source: open a capture, link or copy its disks into a new VM, and start that.
// The source's data is only read, and the import leaves nothing if this host dies.

import { abridged, type Losses, lackText } from '../../../model/backup/losses.ts';
import type { VmCapture } from '../../../model/capture/capture.ts';
import { asHoldfastError, HoldfastError, reworded } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { Epoch, VmId } from '../../../model/ids.ts';
import { roundSize } from '../../../model/quantities.ts';
import { type LinkRequest } from '../../../model/storage/links.ts';
import { maxDescriptionLength } from '../../../model/vm/machine-settings.ts';
import { objectDisks } from '../../../model/vm/vm.ts';
import { UnreadableRanges } from '../../../ports/nbd/unreadable-ranges.ts';
import type { CloneRequestBody, CloneResult } from '../../../schema/vm/clone.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { blockedCards } from '../../network/cards/changes.ts';
import type { TaskControl } from '../../services/tasks/registry.ts';
import type { VmImport } from '../../services/vm/import.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { createCopy, type VmCopy } from '../definition/copy.ts';
import type { CopySource } from '../definition/part.ts';
import { fullCopyNotes, isCopied, linkRequestOf, planClone } from './clone-plan.ts';

type Work = Omit<VmImport, 'finish'>;

export class CloneJob {
  readonly #context: ManagerContext;
  readonly #request: CloneRequestBody;
  readonly #task: TaskControl;
  readonly #plan: (source: CopySource) => VmCopy;

  constructor(
    context: ManagerContext,
    request: CloneRequestBody,
    task: TaskControl,
    plan = (source: CopySource): VmCopy => planClone(context, source, request),
  ) {
    this.#context = context;
    this.#request = request;
    this.#task = task;
    this.#plan = plan;
  }

  async run(source: VmView): Promise<CloneResult> {
    const task = this.#task;
    const { name, snapshot, start } = this.#request;
    const link = linkRequestOf(this.#request);
    const capture = await this.#context.captures.open(source, {
      purpose: 'cloned',
      isReadOnce: true,
      link,
      control: task.control,
      ...(snapshot === undefined ? {} : { snapshot }),
    });
    let created;
    try {
      created = await this.#create(capture, link);
    } finally {
      await capture.close();
    }
    const { vm, ...outcome } = created;
    const from = `${snapshot === undefined ? '' : `snapshot ${snapshot} of `}${capture.spec.name}`;
    const { project: former = '' } = source.spec;
    const details = {
      source: source.vm,
      snapshot: snapshot ?? null,
      ...((this.#request.project ?? former) !== former && { formerProject: former }),
    };
    const lack = outcome.lacks ? `. It ${lackText(outcome.lacks)}` : '';
    this.#context.emit(
      'vm.cloned',
      `VM ${name} was cloned from ${from}${lack}`,
      { vm, name },
      details,
    );
    if (start !== true) return { vm, name, host: null, ...outcome };
    task.progress(`Starting ${name}`, 100);
    const { host } = await this.#context.power.start(vm).catch((error: unknown) => {
      const hint = advise`Run ${action('POST /v1/vms/:vm/start', { vm: name })} when that is solved.`;
      throw reworded(error, (why) => `VM ${name} was created, but not started: ${why}`, hint);
    });
    return { vm, name, host, ...outcome };
  }

  async #create(
    capture: VmCapture,
    link: LinkRequest | undefined,
  ): Promise<Omit<CloneResult, 'name' | 'host'>> {
    const { parents = {} } = capture;
    const linked = Object.entries(parents).map(([name, { sizeBytes }]) => ({ name, sizeBytes }));
    const copy = this.#plan({ ...capture, disks: [...capture.disks, ...linked] });
    this.#task.progress('Creating the disks');
    const unreadable = new UnreadableRanges(
      capture.spec.name,
      this.#request.skipUnreadable === true,
    );
    let filled: VmId;
    const beforeReady = async (epoch: Epoch): Promise<void> => {
      await copy.beforeReady?.(epoch);
      await this.#recordLacks(filled, epoch, unreadable.lacks);
    };
    const vm = await createCopy(
      this.#context,
      { ...copy, parents, beforeReady },
      this.#task.control,
      (work) => {
        filled = work.vm;
        return this.#fill(capture, work, unreadable);
      },
    );
    const { consistency, consistencyNote: why } = capture;
    const crash = `Its disks are as after a power cut${why === null ? '' : `: ${why}`}`;
    const blocked = blockedCards(this.#context, vm);
    const notes = [
      ...copy.notes,
      ...fullCopyNotes(capture.spec, link, parents),
      ...blocked,
      ...(consistency === 'crash' ? [crash] : []),
    ];
    const { lacks } = unreadable;
    const made = { vm, ...(linked.length > 0 && { linked: linked.map(({ name }) => name) }) };
    if (lacks === null) return { ...made, notes };
    return { ...made, notes: [`It ${lackText(lacks)}`, ...notes], lacks: abridged(lacks) };
  }

  /** In the clone's description, which outlasts the task, and passes to its own clones and backups. */
  async #recordLacks(vm: VmId, epoch: Epoch, lacks: Losses | null): Promise<void> {
    if (lacks === null) return;
    await this.#context.storage.spareDisks.editSpec(vm, epoch, (spec) => {
      const text = `This clone ${lackText(lacks)}.\n${spec.description ?? ''}`;
      return { ...spec, description: text.trim().slice(0, maxDescriptionLength) };
    });
  }

  async #fill(capture: VmCapture, work: Work, ranges: UnreadableRanges): Promise<void> {
    const task = this.#task;
    void capture.broken.then((cause) => {
      if (task.isCommitted()) return;
      const text = (why: string) => `${why}; ${this.#request.name} was not created`;
      work.abort(reworded(cause, text, 'Run the command again.'));
    });
    const disks = capture.disks.filter(({ name }) => isCopied(capture.spec, name, this.#request));
    // The links exist by now, and a copy may take hours.
    if (disks.length > 0) capture.releaseParents?.();
    const totalBytes = disks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    let earlierBytes = 0;
    for (const from of disks) {
      const { name, sizeBytes } = from;
      const socket = work.disks.find((disk) => disk.name === name)?.socket;
      if (socket === undefined) throw new HoldfastError('internal', `The clone has no ${name}`);
      const onProgress = (doneBytes: number): void => {
        const text = `Copying ${name}: ${roundSize(doneBytes)} of ${roundSize(sizeBytes)}`;
        task.progress(text, (100 * (earlierBytes + doneBytes)) / totalBytes);
      };
      const isInStore = objectDisks(capture.spec.disks).some((disk) => disk.name === name);
      const unreadable = isInStore ? { disk: name, ranges } : undefined;
      await this.#context.nbd
        .copy({ from, to: { socket, exportName: name }, onProgress, until: work.done, unreadable })
        .catch(async (error: unknown) => {
          await capture.verify(); // a broken view has the better reason
          if (asHoldfastError(error).details?.kind === 'unreadable-block') throw error;
          throw reworded(error, (why) => `Cannot copy ${name}: ${why}`, '');
        });
      earlierBytes += sizeBytes;
    }
    await capture.verify();
    task.progress('Flushing the disks', 100);
  }
}
