// Writes a running guest's memory into an object, for a suspend or a snapshot. It changes no record.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { action, advise, option } from '../../model/facts/action.ts';
import { immobilityError } from '../../model/passthrough/immobility.ts';
import { efivarsName } from '../../model/vm/firmware.ts';
import { hardDisks, isPathDisk, isScratch, type VmSpec } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { Guest, ServedDisk } from '../../ports/guests.ts';
import type { OutgoingMigration } from '../../ports/hypervisor/migration.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';
import { watched } from './watched.ts';

export type ReportBytes = (doneBytes: number, totalBytes: number) => void;

interface Saving {
  readonly entry: LocalVm;
  readonly disks: OpenDisks;
  /** Why the work must end; null if it may go on. */
  readonly obstacle: () => HoldfastError | null;
  readonly report: ReportBytes;
}

/** Throws unless Holdfast can tell that the guest's disks are, at its resume, as it has left them. */
export function assertMaySaveMemory(spec: VmSpec, purpose: 'suspend' | 'snapshot'): void {
  const tie = immobilityError(spec, purpose === 'suspend' ? purpose : 'memorySnapshot');
  if (tie !== null) throw tie;
  if (purpose === 'snapshot' && spec.share === true) {
    const why = 'it is a file share, whose memory would admit clients that are removed later';
    throw new HoldfastError('bad-request', why, {
      hint: advise`Leave out ${option('memory', '`--memory`')}.`,
    });
  }
  if (purpose === 'snapshot' && spec.swapBytes !== undefined) {
    const why = 'a part of its memory may be in its swap, which is in no snapshot';
    const hint = advise`Leave out ${option('memory', '`--memory`')}, or run \`holdfast vm set ${spec.name} --unset swap\` and restart the VM.`;
    throw new HoldfastError('bad-request', why, { hint });
  }
  for (const disk of hardDisks(spec.disks)) {
    if (isPathDisk(disk)) {
      const why = `${disk.name} is at a path, where it could change unnoticed`;
      const hint = advise`Move it first: ${action('POST /v1/vms/:vm/disks/:disk/move', { vm: spec.name, disk: disk.name })}.`;
      throw new HoldfastError('bad-request', why, { hint });
    }
    if (purpose === 'snapshot' && isScratch(disk)) {
      const why = `its memory depends on the scratch disk ${disk.name}, which is in no snapshot`;
      throw new HoldfastError('bad-request', why, {
        hint: advise`Leave out ${option('memory', '`--memory`')}.`,
      });
    }
  }
}

export class MemorySave {
  readonly #context: RunnerContext;
  readonly #saving: Saving;
  readonly #guest: Guest | null;
  #begun: Promise<OutgoingMigration> | null = null;
  #stream: OutgoingMigration | null = null;
  #variableWritesBefore = 0;
  #shortage: HoldfastError | null = null;
  #releaseSpace = (): void => {};

  constructor(context: RunnerContext, saving: Saving) {
    this.#context = context;
    this.#saving = saving;
    this.#guest = saving.entry.guest;
  }

  /** Resolves when little is left, and the guest's processors have stopped. `release` or the guest's end must follow, also
   * if this rejects. */
  async copy(to: ServedDisk): Promise<void> {
    const guest = this.#guest;
    if (guest?.saveMemory === undefined) {
      throw new HoldfastError('conflict', `the guests of ${this.#context.self} cannot be saved`);
    }
    this.#reserveSpace(to);
    guest.stalls.set('save', true);
    this.#variableWritesBefore = this.#variableWrites();
    this.#begun = guest.saveMemory(to);
    this.#stream = await this.#watched(this.#begun);
    await this.#watched(this.#stream.converged());
  }

  /** Resolves when the saved memory, and all that the guest has written, is durable. The processors stay stopped. */
  async finish(): Promise<void> {
    await this.#watched((this.#stream as OutgoingMigration).finish());
    await this.#watched(this.#saving.disks.checkpoint());
    this.#releaseSpace();
    // QEMU does not save a page of flash again after the guest has written to it.
    if (this.#variableWrites() !== this.#variableWritesBefore) {
      const why = 'the guest changed its UEFI variables meanwhile';
      throw new HoldfastError('conflict', why, { hint: 'Try again when it has booted.' });
    }
    const obstacle = this.#saving.obstacle();
    if (obstacle !== null) throw obstacle;
  }

  /** Lets the processors run as soon as the lease permits. May be repeated, and never rejects. */
  async release(): Promise<void> {
    const { clock, log, timings } = this.#context;
    const { entry } = this.#saving;
    this.#releaseSpace();
    const stream = (await this.#begun?.catch(() => null)) ?? null;
    this.#begun = null;
    while (stream !== null && entry.guest?.state !== 'exited' && entry.guest === this.#guest) {
      try {
        await stream.abort();
        break;
      } catch (error) {
        const text = `${entry.name}: its guest cannot continue yet: ${asHoldfastError(error).message}`;
        log.warn(text, { vm: entry.vm });
        await pause(clock, timings.resyncRetryMs);
      }
    }
    this.#guest?.stalls.set('save', false);
  }

  #reserveSpace({ name }: ServedDisk): void {
    const { storage } = this.#context;
    const { entry, disks } = this.#saving;
    const object = disks.growable(name)?.object;
    const bytes = storage.vm(entry.vm)?.activeSpec.memoryBytes;
    if (object === undefined || bytes === undefined) return;
    this.#releaseSpace = storage.space.reserve({ objects: [object], bytes }, (error) => {
      this.#shortage = error;
    });
  }

  #variableWrites(): number {
    return this.#saving.disks.io().find(({ disk }) => disk === efivarsName)?.writes ?? 0;
  }

  #watched<Result>(work: Promise<Result>): Promise<Result> {
    const { obstacle, report } = this.#saving;
    const lapsed = () =>
      this.#guest?.state === 'paused'
        ? new HoldfastError('inaccessible', 'the guest was paused: its lease lapsed')
        : null;
    return watched(this.#context.clock, work, {
      obstacle: () => obstacle() ?? this.#shortage ?? lapsed(),
      doneBytes: async () => {
        const progress = await this.#stream?.progress();
        if (progress === undefined) return 0;
        const { totalBytes, remainingBytes, sentBytes } = progress;
        if (totalBytes > 0) report(totalBytes - remainingBytes, totalBytes);
        return sentBytes;
      },
    });
  }
}
