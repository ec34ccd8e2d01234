// Begins a live restore over the disks of a stopped VM, and undoes it. Each is one commit. See
// docs/internals/protocols/live-restore.md.

import { withFormerDisks } from '../../model/backup/live-replacement.ts';
import { type Replacement, withReplacedDisks } from '../../model/backup/replacement.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { Control } from '../../model/operations/control.ts';
import { presentSizes } from '../../model/snapshots/disk-history.ts';
import { newSnapshot } from '../../model/snapshots/edits.ts';
import { quotaBytesOf } from '../../model/snapshots/quota-bytes.ts';
import { type Disposal, markAt } from '../../model/vm/disk-mark.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import type { RestoreSource } from '../../model/vm/snapshot.ts';
import { hardDisks, isPathDisk, type VmSnapshot, type VmSpec } from '../../model/vm/vm.ts';
import type { FillDisk, LiveReplacer } from '../api.ts';
import { moveStateIn, type RunnerContext, viewOf } from '../context.ts';
import { fillTarget } from '../disk-changes/fill.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import { explainedChange } from '../operations/explained.ts';
import { pendingResize } from '../operations/readiness.ts';
import { newLayer, stepsFor } from '../snapshots/layers/new-layer.ts';
import { layerFormatOf } from '../snapshots/layers/qcow2-steps.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';
import type { Snapshots } from '../snapshots/snapshots.ts';

interface Parts extends Pick<DiskParts, 'diskSets' | 'backendOf'> {
  readonly snapshots: Pick<Snapshots, 'hold'>;
}

/** The snapshot that stands for the backup. `id` is the revision of the VM's record. */
export function restoreSnapshot(
  { clock }: RunnerContext,
  spec: VmSpec,
  id: number,
  restore: RestoreSource,
): VmSnapshot {
  const request = { name: 'live-restore', description: `Backup ${restore.backup}` };
  const facts = { id, createdAtMs: clock.wallTime(), guest: 'off' } as const;
  return { ...newSnapshot(spec, request, facts), restore };
}

export class LiveReplacements implements LiveReplacer {
  readonly #context: RunnerContext;
  readonly #parts: Parts;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  begin(
    vm: VmId,
    replacement: Replacement,
    source: Pick<RestoreSource, 'at' | 'backup'>,
    control: Control,
    fill: FillDisk,
    disposal?: Disposal,
  ): Promise<void> {
    const { name } = viewOf(this.#context, vm);
    return this.#parts.snapshots
      .hold(vm, 'restore', control, (held) => this.#swap(held, replacement, source, fill, disposal))
      .catch(explainedAs('Cannot replace the disks of', name));
  }

  undo(vm: VmId, snapshot: number): Promise<void> {
    const { storage } = this.#context;
    const { snapshots, diskSets } = this.#parts;
    const { name } = viewOf(this.#context, vm);
    return snapshots
      .hold(vm, 'restoreUndo', new Control(), async (held) => {
        const state = moveStateIn(storage, vm);
        const { former } = state;
        if (former === undefined) throw new HoldfastError('conflict', 'it has ended meanwhile');
        held.commit();
        await diskSets.change(held, {
          edit: (spec) => withFormerDisks(spec, snapshot, former),
          returning: state.spares.flatMap(({ id, role }) => (role === 'former' ? id : [])),
        });
        await diskSets.collect(held);
      })
      .catch(explainedAs('Cannot cancel the restore of', name));
  }

  async #swap(
    held: SnapshotVm,
    replacement: Replacement,
    source: Pick<RestoreSource, 'at' | 'backup'>,
    fill: FillDisk,
    { keep, purge }: Disposal = {},
  ): Promise<void> {
    const context = this.#context;
    const { backendOf, diskSets } = this.#parts;
    const { spec, revision: id } = viewOf(context, held.vm);
    withReplacedDisks(spec, replacement); // throws before anything is created
    const growing = pendingResize(context.storage, held.vm)?.disk;
    if (growing !== undefined)
      throw new HoldfastError('conflict', `its ${growing} is being resized`);
    layerFormatOf(context); // only such hosts finish the restore
    const bases = hardDisks(replacement.disks).flatMap((disk) => (isPathDisk(disk) ? [] : [disk]));
    const layers = bases.map((disk) => newLayer(context, held.vm, replacement, disk, id));
    const disks = Object.fromEntries(bases.map(({ name, sizeBytes }) => [name, sizeBytes]));
    const restore = { ...source, disks, replaces: replacement.disks.map(({ name }) => name) };
    await diskSets.change(held, {
      keep: keep && {
        kind: 'restore',
        replaces: restore.replaces,
        mark: markAt(keep, context.clock.wallTime()),
      },
      purge,
      create: [...replacement.disks, ...layers],
      edit(before) {
        const after = withReplacedDisks(before, replacement);
        // A disk that the backup lacks counts as added since the snapshot, and needs no layer.
        const sizes = presentSizes({ disks: bases });
        const reservedBytes = quotaBytesOf(before) - quotaBytesOf(after);
        const reserving = { ...restore, ...(reservedBytes > 0 && { reservedBytes }) };
        const snapshot = { ...restoreSnapshot(context, after, id, reserving), disks: sizes };
        const snapshots = [{ ...snapshot, state: 'ready' as const }];
        return { ...after, disks: [...after.disks, ...layers], snapshots };
      },
      placement: { isCopy: true },
      async prepare(target) {
        const { disk } = target;
        const at = layers.findIndex(({ name }) => name === disk.name);
        const [base, layer] = [bases[at], layers[at]];
        if (base !== undefined && layer !== undefined) {
          const header = stepsFor(context, layer).emptyHeader(base.sizeBytes);
          await held.objects.writeSpare(target, header);
        } else if (isFirmwareState(disk))
          await fillTarget(context, { backendOf, disks: null }, held, target, fill);
        if (disk.name === layers.at(-1)?.name) held.commit();
      },
    });
  }
}

function explainedAs(what: string, name: string): (error: unknown) => never {
  return (error) => {
    throw explainedChange(error, what, name);
  };
}
