// Disks at paths. Holdfast creates and removes only the files of its own moves, which have a draft. path-fence.ts fences them.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { PathDisk } from '../../model/vm/path-disk.ts';
import type { PathExportRequest } from '../../ports/hypervisor/disk-layers.ts';
import type { ExportAddress } from '../../storage/api/export-copy.ts';
import type { RunnerContext } from '../context.ts';
import { identityProblem } from '../path-identities.ts';
import type { DiskBackend, DiskHolder, GuestSizes, ReadScope } from './backend.ts';

export function pathBackend({ guests }: RunnerContext, disk: PathDisk): DiskBackend {
  const { name, path } = disk;
  const notServed = () => Promise.reject(new HoldfastError('internal', `${path} takes no import`));
  return {
    forLaunch: () => [disk],
    async create(_locked, { draft }, sizeBytes) {
      if (draft !== undefined) await guests.targetFiles?.create(path, draft, sizeBytes);
    },
    async remove(_vm, { draft, keepsFile }) {
      if (draft !== undefined) await guests.targetFiles?.remove(keepsFile ? null : path, draft);
    },
    async source(scope) {
      const access = scope.held.running === null ? 'read' : 'readBesideGuest';
      return { kind: 'export', address: await servePath(scope, disk, access) };
    },
    // A move writes its draft through `servePath`.
    openTarget: notServed,
    openInPlace: notServed,
    openForGuest: async (_guest, { draft }) => ({ path: draft as string }),
    size: async (holder) => ({ image: path, sizeBytes: await sizesOf(holder, name).sizeOf(name) }),
    grow: (holder, sizeBytes) => sizesOf(holder, name).grow(name, sizeBytes, false),
    growInGuest: async () => {}, // the guest has grown the file itself
  };
}

function sizesOf({ guest, locked }: DiskHolder, name: string): GuestSizes {
  if (guest?.diskSizes !== undefined) return guest.diskSizes;
  const text = `${locked.name}/${name} is at a path, and grows only while its VM runs`;
  const hint = 'Start the VM, or grow the file with `qemu-img resize` while the VM is off.';
  throw new HoldfastError('not-running', text, { hint });
}

export async function servePath(
  scope: ReadScope,
  disk: PathDisk,
  access: PathExportRequest['access'],
): Promise<ExportAddress> {
  const { guests, self } = scope.context;
  const address = { socket: scope.newSocket(), exportName: disk.name };
  try {
    // A name cannot change hands while a guest has the device open.
    const isGuestsOwn = access === 'readBesideGuest' && disk.identity === undefined;
    const problem = isGuestsOwn ? null : await identityProblem(scope.context, disk);
    if (problem !== null) throw new Error(problem);
    const served = await guests.layerFormat?.servePath?.({ ...address, disk, access });
    if (served === undefined) throw new Error('that needs QEMU');
    void scope.own(served).ended.then((error) => scope.fail(error));
    return address;
  } catch (cause) {
    const { code, message, hint } = asHoldfastError(cause);
    const text = `${self} cannot open ${disk.path}: ${message}`;
    throw new HoldfastError('path-unusable', text, { hint: code === 'bad-request' ? hint : '' });
  }
}
