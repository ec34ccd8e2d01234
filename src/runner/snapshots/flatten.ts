// Copies a chain of layers whose objects cannot be opened, for a recovery. Their readers are served over NBD, so that the
// hypervisor reads qcow2 layers as it always does.

import type { VmId } from '../../model/ids.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { ReadChain } from '../../storage/api/salvage.ts';
import { serveLayers } from '../backends/store.ts';
import type { RunnerContext } from '../context.ts';

export async function flatten(
  context: RunnerContext,
  objects: ReadChain,
  vm: VmId,
  { name, socket }: ServedDisk,
  until: Promise<unknown>,
  onProgress: (doneBytes: number) => void,
): Promise<void> {
  const { nbd, socketPath } = context;
  const servers: { close(): Promise<void> }[] = [];
  const newSocket = (): string => socketPath(vm, `v${servers.length}`);
  try {
    const chain: ServedObject[] = [];
    const hasOverlays = objects.some(({ overlay }) => overlay !== undefined);
    for (const object of hasOverlays ? [{ name, reader: nbd.overlaid(objects) }] : objects) {
      const address = { socket: newSocket(), exportName: object.name };
      servers.push(await nbd.serve(address, object.reader));
      chain.push({ name: object.name, socket: address.socket });
    }
    const only = chain.length === 1 ? chain[0] : undefined;
    const from = { socket: only?.socket ?? newSocket(), exportName: only?.name ?? name };
    if (!only) servers.push(await serveLayers(context, { ...from, chain, readOnly: true }));
    await nbd.copy({ from, to: { socket, exportName: name }, onProgress, until });
  } finally {
    for (const server of servers.reverse()) await server.close();
  }
}
