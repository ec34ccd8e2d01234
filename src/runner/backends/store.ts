// Disks in the built-in store. It creates an object when the record names it, and each opening fences the one before.

import { HoldfastError } from '../../model/errors.ts';
import { chainOf } from '../../model/snapshots/chain.ts';
import type {
  ChainExport,
  ChainExportRequest,
  ServedObject,
} from '../../ports/hypervisor/disk-layers.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskBackend, HeldObjects, OpenTarget, ReadScope } from './backend.ts';
import { chainSource, serveSparsely } from './chain-reader.ts';

export function storeBackend(context: RunnerContext, name: string): DiskBackend {
  const { storage } = context;
  return {
    forLaunch: (opened) => opened.filter((one) => one.name === name),
    remove: (vm, spare) => storage.spareDisks.removeObject(vm, spare),
    async source(scope, chain) {
      const [{ socket }] = chain as [ServedObject];
      if (chain.length === 1) return { kind: 'export', address: { socket, exportName: name } };
      const address = { socket: scope.newSocket(), exportName: name };
      watched(scope, await serveLayers(context, { ...address, chain, readOnly: true }));
      return chainSource(address, chain);
    },
    async serveSnapshot(scope, snapshot, socket) {
      const { objects } = scope.held;
      const chain = await objects.openChain(name, snapshot);
      const address = { socket: socket ?? scope.newSocket(), exportName: name };
      const request = { ...address, chain, readOnly: true };
      if (chain.length === 1) scope.own(await objects.serveView(name, snapshot, address));
      else watched(scope, await serveLayers(context, request, () => scope.newSocket()));
      return address;
    },
    openInPlace: (held) => openInPlace(context, held, name),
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
        return {
          served,
          object: disks.growable(served.name) ?? undefined,
          close,
          flush: () => disks.flushDisk(served.name),
        };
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

function watched(scope: ReadScope, served: ChainExport): void {
  void scope.own(served).ended.then((error) => scope.fail(error));
}

async function openInPlace(
  context: RunnerContext,
  { vm, objects }: HeldObjects,
  name: string,
): Promise<OpenTarget> {
  const chain = await objects.openChain(name);
  const top = chainOf(objects.spec, name).at(-1) as string;
  const object = await objects.growable(top);
  const socket = context.socketPath(vm, `w${name}`);
  if (chain.length === 1) {
    // The disk's own export may outlast the writer, and would keep its late writes for the next one's overlay.
    const io = await objects.io(top);
    const view = await objects.serveView(name, 'present', { socket, exportName: name });
    return { served: { name, socket }, object, flush: () => io.flush(), close: () => view.close() };
  }
  const layers = await serveLayers(context, { chain, readOnly: false, socket, exportName: name });
  return {
    served: { name, socket },
    object,
    flush: () => layers.flush(),
    close: () => layers.close(),
  };
}

/** `innerSocket`: see `serveSparsely`. Without it, clients talk to the hypervisor. */
export async function serveLayers(
  { self, guests: { layerFormat }, transfers }: RunnerContext,
  request: ChainExportRequest,
  innerSocket?: () => string,
): Promise<ChainExport> {
  const served = await (innerSocket === undefined
    ? layerFormat?.serve?.(request)
    : serveSparsely(transfers, layerFormat, request, innerSocket));
  if (served !== undefined) return served;
  const hint = 'Run the command on a host that runs VMs.';
  throw new HoldfastError('bad-request', `${self} cannot read snapshot layers`, { hint });
}
