// Opens the disks of a held VM for reading, beside its guest if it has one: objects, chains of layers and RBD images.

import { HoldfastError } from '../../model/errors.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { DiskReader } from '../../storage/api/local-nbd.ts';
import type { RunnerContext } from '../context.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';

/** What the parts of one view share. */
export interface ViewScope {
  readonly context: RunnerContext;
  readonly held: SnapshotVm;
  /** A path for one more socket. */
  newSocket(): string;
  /** Closes it when the view ends, in reverse order; at once if it has ended. */
  own<Resource extends { close(): unknown }>(resource: Resource): Resource;
  /** Breaks the view. */
  fail(error: HoldfastError): void;
}

/** `chain` names the objects, the raw base first. */
export async function openChain(
  scope: ViewScope,
  chain: readonly ServedObject[],
): Promise<DiskReader> {
  const { nbd, guests, self } = scope.context;
  const [{ name: exportName, socket: base }] = chain as [ServedObject];
  if (chain.length === 1) return scope.own(await nbd.connect({ socket: base, exportName }));
  const address = { socket: scope.newSocket(), exportName };
  const served = await guests.layerFormat?.serve?.({ ...address, chain, readOnly: true });
  if (served === undefined) {
    throw new HoldfastError('bad-request', `${self} cannot read snapshot layers`, { todo: '' });
  }
  void scope.own(served).ended.then((error) => scope.fail(error));
  return scope.own(await nbd.connect(address));
}

export async function openImage(scope: ViewScope, disk: RbdDisk): Promise<DiskReader> {
  const provider = scope.context.storages.provider(disk.storage);
  const image = scope.own(await provider.open(disk.image, { readOnly: true }));
  return {
    sizeBytes: image.sizeBytes,
    read: (offset, length) => image.read(offset, length),
    async zeroBytes(offset, length) {
      const [first] = await image.allocated(offset, length);
      return first === undefined ? length : Math.max(0, first.offset - offset);
    },
  };
}

export function inMemory(bytes: Uint8Array): DiskReader {
  return {
    sizeBytes: bytes.length,
    read: async (offset, length) => bytes.slice(offset, offset + length),
    zeroBytes: async () => 0,
  };
}
