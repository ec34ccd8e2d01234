// Disks in the built-in store. It creates an object when the record names it, and each opening fences the one before.

import { HoldfastError } from '../../model/errors.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { DiskReader } from '../../storage/api/export-copy.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskBackend, ReadScope } from './backend.ts';

export function storeBackend({ storage }: RunnerContext, name: string): DiskBackend {
  return {
    remove: (vm, spare) => storage.spareDisks.removeObject(vm, spare),
    read: readChain,
    async openTarget({ vm, epoch }, target, fail, ofGuest) {
      const onWritesLost = () =>
        fail(new HoldfastError('disk-error', 'a host failed and lost imported data'));
      const without = storage.vm(vm)?.spec.disks.map((disk) => disk.name) ?? [];
      const disks =
        ofGuest ??
        (await storage.openDisks(vm, { epoch, guestRuns: false, onWritesLost, without }));
      const close = () => (ofGuest === null ? disks.close() : disks.closeDisk(name));
      try {
        const served = await disks.openSpare(target, onWritesLost);
        return { served, close, flush: () => disks.flushDisk(served.name) };
      } catch (error) {
        await close();
        throw error;
      }
    },
    openForGuest: ({ disks }, target, fail) =>
      disks.openSpare(target, () =>
        fail(new HoldfastError('disk-error', `${name} has lost writes`)),
      ),
    closeForGuest: ({ disks }) => disks.closeDisk(name),
    async size(holder) {
      const { object, sizeBytes } = await holder.object(name);
      return { object, sizeBytes };
    },
    async grow(holder, sizeBytes, announce) {
      const object = await holder.object(name);
      const { isOvercommitted } = storage.diskSizes.check(holder.locked.vm, name, sizeBytes);
      await announce();
      await object.grow(sizeBytes, isOvercommitted);
    },
    async growInGuest(holder, sizes, sizeBytes) {
      (await holder.object(name)).disconnectClients();
      await sizes.grow(name, sizeBytes, true);
    },
  };
}

async function readChain(scope: ReadScope, chain: readonly ServedObject[]): Promise<DiskReader> {
  const { nbd, guests, self } = scope.context;
  const [{ name: exportName, socket: base }] = chain as [ServedObject];
  if (chain.length === 1) return scope.own(await nbd.connect({ socket: base, exportName }));
  const address = { socket: scope.newSocket(), exportName };
  const served = await guests.layerFormat?.serve?.({ ...address, chain, readOnly: true });
  if (served === undefined) {
    throw new HoldfastError('bad-request', `${self} cannot read snapshot layers`, { hint: '' });
  }
  void scope.own(served).ended.then((error) => scope.fail(error));
  return scope.own(await nbd.connect(address));
}
