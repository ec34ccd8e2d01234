// Exports a disk of a powered-off VM together with its qcow2 layers. The disk's own object has only the content of the oldest
// snapshot, and a write to it would change all snapshots.

import { assertRestored } from '../../../model/backup/live-restore.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import { assertNotReverting, chainOf, qcow2LayersOf } from '../../../model/snapshots/chain.ts';
import type { ChainExport, LayerFormat } from '../../../ports/hypervisor/disk-layers.ts';
import { serveSparsely } from '../../../runner/backends/chain-reader.ts';
import type { RunnerContext } from '../../../runner/context.ts';
import type { OpenDisks, StorageCatalog, StorageDisks } from '../../../storage/api/storage.ts';
import type { ExportDisks, ExportedDisks } from '../../context/exported-disks.ts';

interface Context extends Pick<RunnerContext, 'transfers' | 'socketPath'> {
  readonly storage: Pick<StorageCatalog, 'vm'> & Pick<StorageDisks, 'openDisks'>;
  readonly layerFormat: () => LayerFormat | undefined;
}

/** `flat` exports the disks that have none. */
export function withChains(flat: ExportDisks, context: Context): ExportDisks {
  const { storage, layerFormat, transfers, socketPath } = context;
  return async (vm, options) => {
    const { only, onImageError, ...common } = options;
    // The caller has the lock, so this is the chain that the last holder has left.
    const spec = storage.vm(vm)?.spec;
    if (only === undefined || spec === undefined) return flat(vm, options);
    assertNotReverting(spec);
    assertRestored(spec);
    const names = chainOf(spec, only.disk);
    if (qcow2LayersOf(spec, only.disk).length === 0) return flat(vm, options);
    const format = layerFormat();
    if (format?.serve === undefined) {
      const text = `${spec.name}/${only.disk} has snapshots, which this host cannot read`;
      throw new HoldfastError('conflict', text);
    }
    const without = spec.disks.map(({ name }) => name).filter((name) => !names.includes(name));
    const objects = await storage.openDisks(vm, { ...common, without });
    try {
      const chain = names.map((name) => {
        const found = objects.disks.find((one) => one.name === name);
        if (found !== undefined) return found;
        throw new HoldfastError('inaccessible', `${spec.name}/${name} cannot be opened`);
      });
      const { disk, socket, readOnly } = only;
      const request = { chain, readOnly, socket, exportName: disk };
      const served = (await serveSparsely(transfers, format, request, () =>
        socketPath(vm, 'v0'),
      )) as ChainExport;
      return { ...exportOf(served, objects, onImageError), disks: [{ name: disk, socket }] };
    } catch (error) {
      await objects.close();
      throw error;
    }
  };
}

function exportOf(
  served: ChainExport,
  objects: OpenDisks,
  onError: (error: HoldfastError) => void,
): Omit<ExportedDisks, 'disks'> {
  let isClosing = false;
  void served.ended.then((error) => isClosing || onError(error));
  return {
    missing: [],
    io: () => objects.io(),
    async close(unless) {
      isClosing = true;
      if (unless !== undefined) {
        await Promise.race([served.flush(), unless]).catch((error: unknown) =>
          onError(asHoldfastError(error)),
        );
      }
      await served.close();
      await objects.close(unless);
    },
  };
}
