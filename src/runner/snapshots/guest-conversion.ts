// Converts the guest of a stopped VM as a transaction. Its snapshot is `reverting` while the converter writes, so whoever
// gets the lock next discards those writes before any guest starts. One change of the record calls the revert off and
// switches the devices. See docs/internals/protocols/snapshots.md.

import { HoldfastError } from '../../model/errors.ts';
import { chainOf, coveredDisks } from '../../model/snapshots/chain.ts';
import { newSnapshot, withState } from '../../model/snapshots/edits.ts';
import {
  assertConvertible,
  assertStaticIp,
  conversionSnapshotName,
  type StaticIp,
  withVirtio,
} from '../../model/snapshots/guest-conversion.ts';
import { efivarsName, uefiBuildOf } from '../../model/vm/firmware.ts';
import { objectDisks, type VmSpec } from '../../model/vm/vm.ts';
import type {
  ConverterJob,
  ConverterOutcome,
  GuestConverter,
} from '../../ports/guest-converter.ts';
import type { GuestConversionResult } from '../../schema/vm/guest-conversion.ts';
import type { BackendOf } from '../backends/backend.ts';
import { type RunnerContext, viewOf } from '../context.ts';
import { overwriteDisks } from './overwrite.ts';
import type { SnapshotVm } from './participant.ts';
import type { SnapshotSteps } from './steps.ts';

interface Parts extends Pick<ConverterJob, 'onStep'> {
  readonly steps: SnapshotSteps;
  readonly backendOf: BackendOf;
  readonly staticIp: StaticIp;
}

export function converterOf({ self, guestConverter }: RunnerContext): GuestConverter {
  if (guestConverter !== undefined) return guestConverter;
  const hint = 'Send the request to a host that runs VMs with QEMU.';
  throw new HoldfastError('conflict', `${self} cannot convert guests`, { hint });
}

export class GuestConversion {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  /** The id of the snapshot. Null again from the commit on, which may take effect although it reports an error. */
  #undoTo: number | null = null;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  async run(held: SnapshotVm): Promise<GuestConversionResult> {
    const { objects } = held;
    const { id, name } = await this.#takeSnapshot(held);
    await objects.edit((spec) => withState(spec, id, 'ready', { state: 'reverting' }));
    const build = uefiBuildOf(objects.spec);
    const efivars = objectDisks(objects.spec.disks).find((disk) => disk.name === efivarsName);
    const uefi = build && efivars && { build, variables: await objects.readAll(efivars) };
    const { variables, notes, ...drivers } = await this.#convertDisks(held, uefi);
    if (variables && efivars) await objects.overwrite(efivars, variables);
    objects.assertWanted();
    held.commit();
    this.#undoTo = null;
    await objects.complete((spec) =>
      withState(withVirtio(spec, drivers), id, 'reverting', { state: 'ready' }),
    );
    const text = `The guest of VM ${held.name} was converted; snapshot ${name} has its former state`;
    this.#context.emit('vm.changed', text, held);
    return { snapshot: name, ...drivers, notes: [...notes], bootEntry: variables !== undefined };
  }

  /** After `run` has rejected. If this fails too, the sweep or the next start completes the revert. */
  async undo(held: SnapshotVm): Promise<void> {
    const { steps, onStep } = this.#parts;
    const id = this.#undoTo;
    if (id === null) return;
    onStep('Undoing the changes');
    await steps.abandonCreations(held); // it also settles an edit whose outcome is unknown
    const snapshot = held.objects.spec.snapshots?.find((one) => one.id === id);
    if (snapshot === undefined) return;
    if (snapshot.state === 'reverting') await steps.completeRevert(held, snapshot);
    await held.objects.edit((spec) => withState(spec, id, 'ready', { state: 'removing' }));
    await steps.completeRemoval(held, snapshot);
  }

  async #takeSnapshot(held: SnapshotVm) {
    const { steps, onStep } = this.#parts;
    onStep('Taking a snapshot');
    await steps.abandonCreations(held);
    const { spec, revision: id } = viewOf(this.#context, held.vm);
    assertConvertible(spec);
    const loss = lossOf(held);
    if (loss !== null) throw loss;
    const snapshot = newSnapshot(
      spec,
      { name: conversionSnapshotName(spec), description: 'Before the conversion to virtio' },
      { id, createdAtMs: this.#context.clock.wallTime(), guest: 'off' },
    );
    this.#undoTo = id;
    await steps.create({ ...held, commit: held.assertWanted }, snapshot);
    return snapshot;
  }

  /** Resolves when the new content is durable. The disks are closed when it settles. */
  async #convertDisks(held: SnapshotVm, uefi: ConverterJob['uefi']): Promise<ConverterOutcome> {
    const { backendOf, onStep, staticIp } = this.#parts;
    const addresses = addressesByMac(held.objects.spec, staticIp);
    const covered = coveredDisks(held.objects.spec);
    return overwriteDisks(this.#context, backendOf, held, covered, (served, obstacle) => {
      const disks = served.map((one, at) => ({ ...one, bus: covered[at]?.bus ?? 'virtio' }));
      return converterOf(this.#context).convert({ disks, uefi, addresses, onStep, obstacle });
    });
  }
}

/** A card may have been removed while the conversion was waiting. */
function addressesByMac(
  { name, nics = [] }: VmSpec,
  staticIp: StaticIp,
): ConverterJob['addresses'] {
  assertStaticIp(
    name,
    nics.map((nic) => nic.name),
    staticIp,
  );
  return nics.flatMap((nic) => {
    const address = staticIp[nic.name];
    return address === undefined ? [] : { ...address, mac: nic.mac };
  });
}

/** Optional disks count too: the guest's volumes may span them. */
function lossOf({ objects }: SnapshotVm): HoldfastError | null {
  const { spec } = objects;
  return objects.lossOf(coveredDisks(spec).flatMap(({ name }) => chainOf(spec, name)));
}
