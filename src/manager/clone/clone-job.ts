// One clone, on the host that can read its source: open a point-in-time view, import it into a new VM, and start that.
// The source is only read, and the import leaves nothing if this host dies.

import type { VmCapture } from '../../model/capture/view.ts';
import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { roundSize } from '../../model/quantities.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { CopyExport } from '../../storage/api/export-copy.ts';
import type { Emit } from '../../telemetry/event-log.ts';
import type { Captures } from '../capture/api.ts';
import type { TaskControl } from '../tasks/registry.ts';
import type { CreateVm } from '../vm/create.ts';
import type { VmImport, VmImports } from '../vm/import.ts';
import type { VmViews } from '../vm/views.ts';
import { isCopied, planClone } from './clone-plan.ts';
import type { CloneRequest } from './request.ts';
import { createCopy } from './vm-copy.ts';

/** A source has one view at a time, so its clones and backups take turns. */
const retryMs = 500;
const maxWaitMs = 6 * 3_600_000;

export interface CloneParts {
  readonly self: HostId;
  readonly clock: Clock;
  readonly views: Pick<VmViews, 'find' | 'running'>;
  readonly captures: Captures;
  readonly imports: VmImports;
  readonly create: CreateVm;
  readonly copyExport: CopyExport;
  readonly start: (vm: VmId) => Promise<{ readonly host: HostId | null }>;
  readonly emit: Emit;
}

type Work = Omit<VmImport, 'finish'>;

export class CloneJob {
  readonly #parts: CloneParts;
  readonly #source: VmId;
  readonly #request: CloneRequest;
  #reason: HoldfastError | null = null;
  #work: Work | null = null;
  #isCopied = false;

  constructor(parts: CloneParts, source: VmId, request: CloneRequest) {
    this.#parts = parts;
    this.#source = source;
    this.#request = request;
  }

  cancel(): void {
    const { name } = this.#request;
    if (this.#isCopied) {
      throw new HoldfastError('conflict', `The clone ${name} is complete`, { todo: '' });
    }
    this.abort(new HoldfastError('stopped', `The clone was cancelled; ${name} was not created`));
  }

  abort(reason: HoldfastError): void {
    this.#reason ??= reason;
    if (!this.#isCopied) this.#work?.abort(reason);
  }

  async run(task: TaskControl) {
    const { name, snapshot, start } = this.#request;
    const capture = await this.#open(task);
    let created;
    try {
      created = await this.#create(capture, task);
    } finally {
      await capture.close();
    }
    const { vm, notes } = created;
    const from = `${snapshot === undefined ? '' : `snapshot ${snapshot} of `}${capture.spec.name}`;
    const details = { source: this.#source, snapshot: snapshot ?? null };
    this.#parts.emit('vm.cloned', `VM ${name} was cloned from ${from}`, { vm, name }, details);
    if (start !== true) return { vm, name, host: null, notes };
    task.progress(`Starting ${name}`, 100);
    const { host } = await this.#parts.start(vm).catch((error: unknown) => {
      const { code, message } = asHoldfastError(error);
      const todo = `Run \`holdfast vm start ${name}\` when that is solved.`;
      throw new HoldfastError(code, `VM ${name} was created, but not started: ${message}`, {
        todo,
      });
    });
    return { vm, name, host, notes };
  }

  async #open(task: TaskControl): Promise<VmCapture> {
    const { self, clock, views, captures } = this.#parts;
    const { snapshot } = this.#request;
    const request = { purpose: 'cloned', ...(snapshot === undefined ? {} : { snapshot }) };
    for (const sinceMs = clock.now(); ; await pause(clock, retryMs)) {
      this.#assertWanted();
      const view = views.find(this.#source);
      const host = captures.hostOf(view);
      if (host !== self) {
        const text = `VM ${view.name} runs on ${host} now; ${this.#request.name} was not created`;
        throw new HoldfastError('conflict', text, { todo: 'Run the command again.' });
      }
      try {
        return await captures.open(view, request);
      } catch (error) {
        const isBusy = isError(error, 'conflict') || isError(error, 'lock-held');
        if (!isBusy || clock.now() - sinceMs > maxWaitMs) throw error;
        task.progress(`Waiting: ${asHoldfastError(error).message}`);
      }
    }
  }

  async #create(capture: VmCapture, task: TaskControl) {
    this.#assertWanted();
    const copy = planClone(capture, this.#request);
    task.progress('Creating the disks');
    void capture.broken.then(({ code, message }) => {
      const text = `${message}; ${this.#request.name} was not created`;
      this.abort(new HoldfastError(code, text, { todo: 'Run the command again.' }));
    });
    const vm = await createCopy(this.#parts, copy, (work) => this.#fill(capture, work, task));
    const { consistency, consistencyNote: why } = capture;
    const crash = `Its disks are as after a power cut${why === null ? '' : `: ${why}`}`;
    return { vm, notes: [...copy.notes, ...(consistency === 'crash' ? [crash] : [])] };
  }

  async #fill(capture: VmCapture, work: Work, task: TaskControl): Promise<void> {
    this.#work = work;
    this.#assertWanted();
    const disks = capture.disks.filter(({ name }) => isCopied(capture.spec, name, this.#request));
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
      await this.#parts
        .copyExport({ from, to: { socket, exportName: name }, onProgress, until: work.done })
        .catch(async (error: unknown) => {
          await capture.verify(); // a broken view has the better reason
          const { code, message } = asHoldfastError(error);
          throw new HoldfastError(code, `Cannot copy ${name}: ${message}`, { todo: '' });
        });
      earlierBytes += sizeBytes;
    }
    await capture.verify();
    this.#assertWanted();
    this.#isCopied = true;
    task.progress('Flushing the disks', 100);
  }

  #assertWanted(): void {
    if (this.#reason !== null) throw this.#reason;
  }
}
