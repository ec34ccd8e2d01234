// The block nodes of a chain of layers. Every link is given to QEMU, which never follows a name in an image's header.

import { layerTableBytes } from '../../model/qcow2/layer-image.ts';
import { type QmpClient, type QmpObject, textOf } from '../qmp/qmp.ts';
import { deviceId } from '../qmp/queries.ts';

export const fileNodeName = (node: string): string => `${node}-file`;

/** The L2 tables of 512 GiB. QEMU only takes the memory for those that are in use. */
const l2CacheBytes = layerTableBytes(512 * 2 ** 30);

/** For qcow2 nodes: see the defect `qcow2-cache-timer`. */
export const withoutCacheTimer = { 'cache-clean-interval': 0 } as const;

/**
 * `file` is the node of the layer's object, or its name. `backing` is null for a layer that is on no disk yet.
 *
 * Discards are ignored. They would free clusters, and QEMU skips the gaps that are too small for a request, so the image
 * would outgrow its object. A flush writes whole entries of the L2 cache, so these are small.
 */
export function layerNode(
  name: string,
  file: QmpObject | string,
  backing: string | null,
): QmpObject {
  return {
    driver: 'qcow2',
    'node-name': name,
    file: typeof file === 'string' ? file : { ...file, 'node-name': fileNodeName(name) },
    backing,
    discard: 'ignore',
    'l2-cache-size': l2CacheBytes,
    'l2-cache-entry-size': 4096,
    ...withoutCacheTimer,
  };
}

/** The nodes of a chain from the bottom up, given those of its objects. Only the last one can be written. */
export function chainNodes(objects: readonly QmpObject[], isWritable = true): QmpObject[] {
  const names = objects.map((object) => textOf(object['node-name'], ''));
  return objects.map((object, index) => ({
    ...(index === 0 ? object : layerNode(names[index] ?? '', object, names[index - 1] ?? null)),
    ...(isWritable && index === objects.length - 1 ? {} : { 'read-only': true }),
  }));
}

export interface GuestChain {
  /** The node that the guest's device is attached to. */
  readonly root: string;
  /** The node below the layers. */
  readonly base: string;
  /** From the bottom up. */
  readonly layers: readonly string[];
}

/** By the name of the disk. QEMU does no I/O for this query, and leaves out the filters of its jobs. */
export async function guestChains(qmp: QmpClient): Promise<ReadonlyMap<string, GuestChain>> {
  const chains = new Map<string, GuestChain>();
  const nameOf = (node: unknown): string => textOf((node as QmpObject)?.['node-name'], '');
  const prefix = deviceId('');
  for (const device of (await qmp.execute('query-blockstats')) as readonly QmpObject[]) {
    const path = textOf(device['qdev'], '').split('/');
    const id = path.find((part) => part.startsWith(prefix));
    if (id === undefined) continue;
    const layers: string[] = [];
    let node = device;
    for (; node['backing'] !== undefined; node = node['backing'] as QmpObject) {
      if (nameOf(node['parent']) === fileNodeName(nameOf(node))) layers.unshift(nameOf(node));
    }
    chains.set(id.slice(prefix.length), { root: nameOf(device), base: nameOf(node), layers });
  }
  return chains;
}

/** Makes a layer's data and tables durable, and keeps it writable. Of the commands that flush, only this one reports a
 * failure. */
export async function flushLayer(
  qmp: QmpClient,
  layer: string,
  backing: string,
  timeoutMs: number,
): Promise<void> {
  const options = [layerNode(layer, fileNodeName(layer), backing)];
  await qmp.execute('blockdev-reopen', { options }, timeoutMs);
}

/** By the name of each disk that has any. */
export async function layerNames(qmp: QmpClient): Promise<Record<string, readonly string[]>> {
  const chains = [...(await guestChains(qmp))].filter(([, { layers }]) => layers.length > 0);
  return Object.fromEntries(chains.map(([disk, { layers }]) => [disk, layers]));
}
