// Opens the disks of a held VM for reading, beside its guest if it has one: objects, chains of layers, RBD images
// and paths.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { PathDisk } from '../../model/vm/path-disk.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { type DiskSpec, isPathDisk, isRbdDisk } from '../../model/vm/vm.ts';
import type { PathExportRequest, ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { ExportAddress } from '../../storage/api/export-copy.ts';
import type { DiskReader } from '../../storage/api/local-nbd.ts';
import type { CaptureScope } from './scope.ts';

/** `chain` names the objects, the raw base first. */
async function openChain(scope: CaptureScope, chain: readonly ServedObject[]): Promise<DiskReader> {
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

async function openImage(scope: CaptureScope, disk: RbdDisk): Promise<DiskReader> {
  const provider = scope.context.cephPools.provider(disk.storage);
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

export async function servePath(
  scope: CaptureScope,
  disk: PathDisk,
  access: PathExportRequest['access'],
): Promise<ExportAddress> {
  const { guests, self } = scope.context;
  const address = { socket: scope.newSocket(), exportName: disk.name };
  try {
    const served = await guests.layerFormat?.servePath?.({ ...address, disk, access });
    if (served === undefined) throw new Error('that needs QEMU');
    void scope.own(served).ended.then((error) => scope.fail(error));
    return address;
  } catch (cause) {
    const { code, message, todo } = asHoldfastError(cause);
    const text = `${self} cannot open ${disk.path}: ${message}`;
    throw new HoldfastError('path-unusable', text, { todo: code === 'bad-request' ? todo : '' });
  }
}

async function openPath(scope: CaptureScope, disk: PathDisk): Promise<DiskReader> {
  const access = scope.held.running === null ? 'read' : 'readBesideGuest';
  return scope.own(await scope.context.nbd.connect(await servePath(scope, disk, access)));
}

/** `chain` is only for a disk of the store. */
export function openDisk(
  scope: CaptureScope,
  disk: DiskSpec,
  chain: readonly ServedObject[],
): Promise<DiskReader> {
  if (isPathDisk(disk)) return openPath(scope, disk);
  return isRbdDisk(disk) ? openImage(scope, disk) : openChain(scope, chain);
}

export function inMemory(bytes: Uint8Array): DiskReader {
  return {
    sizeBytes: bytes.length,
    read: async (offset, length) => bytes.slice(offset, offset + length),
    zeroBytes: async () => 0,
  };
}
