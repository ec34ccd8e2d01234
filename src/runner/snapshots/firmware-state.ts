// The UEFI variables and the TPM's state in snapshots. They are small, so a snapshot has full copies.

import { partsOf } from '../../model/snapshots/chain.ts';
import { type FirmwareMedia, firmwareObject, isFirmwareState } from '../../model/vm/firmware.ts';
import { partName } from '../../model/vm/snapshot.ts';
import { type ObjectDisk, objectDisks } from '../../model/vm/vm.ts';
import type { SnapshotParticipant, SnapshotVm } from './participant.ts';

export function firmwareParticipant(): SnapshotParticipant {
  /** What was read while the guest was held, until it is written. */
  const captured = new WeakMap<SnapshotVm, (readonly [ObjectDisk, Uint8Array])[]>();
  const stateOf = ({ objects }: SnapshotVm) =>
    objectDisks(objects.spec.disks).filter(isFirmwareState);

  return {
    async prepare(held, { id }) {
      for (const state of stateOf(held)) {
        await held.objects.open(state.name);
        await held.objects.add(copyOf(state, id), state.name);
      }
    },
    async capture(held, { id }) {
      const read = async (state: ObjectDisk) =>
        [copyOf(state, id), await held.objects.readAll(state)] as const;
      captured.set(held, await Promise.all(stateOf(held).map(read)));
    },
    async complete(held) {
      for (const [copy, bytes] of captured.get(held) ?? []) {
        await held.objects.overwrite(copy, bytes);
      }
    },
    async revert(held, { id }) {
      const { objects } = held;
      const copies = partsOf(objects.spec, id).filter(({ media }) => media === 'saved');
      await objects.drop(stateOf(held).filter(({ name }) => !copies.some(({ of }) => of === name)));
      for (const copy of copies) {
        const bytes = await objects.readAll(copy);
        const state = stateOf(held).find(({ name }) => name === copy.of);
        if (state?.sizeBytes === copy.sizeBytes) await objects.overwrite(state, bytes);
        else {
          const object = firmwareObject(copy.of as FirmwareMedia, copy.sizeBytes, copy.policy);
          await objects.add(object, copy.name, bytes);
        }
      }
    },
  };
}

function copyOf({ name: of, sizeBytes, policy }: ObjectDisk, snapshot: number): ObjectDisk {
  return { name: partName(of, snapshot), sizeBytes, policy, media: 'saved', of, snapshot };
}
