// Hands the dirty bitmaps of backups over in a migration. The source lists its kept captures, the target answers with the
// nodes that take them, and QEMU sends the bits when the guest has stopped. The target's QEMU drops a bitmap that has not
// arrived whole, and a disk without one is read in full. See docs/internals/protocols/capture.md.

import { clusterBytes } from '../../ports/capture/copy-before-write.ts';
import { bitmapOf } from '../capture/live-filters.ts';
import { guestChains } from '../devices/layer-nodes.ts';
import { ifRefused, type QmpClient, type QmpObject } from '../qmp/qmp.ts';
import { nodeSizes } from '../qmp/queries.ts';
import type { LaunchRecord } from '../run-files.ts';

type KeptCaptures = NonNullable<LaunchRecord['keptViews']>;

/** The node that a disk's device is attached to. Its name may differ between source and target. */
export type DiskRoot = { readonly disk: string; readonly node: string; readonly sizeBytes: number };

/** QEMU counts each bit as a byte that it must send within the downtime limit, and never converges if they do not fit.
 * So large disks are sent at a coarser granularity. */
const maxBits = 128 * 1024;
/** The bits' share of the downtime, if the bandwidth is limited. */
const shareSeconds = 0.03;
const maxGranularityBytes = 2 ** 30;

export async function diskRoots(qmp: QmpClient): Promise<DiskRoot[]> {
  const sizes = await nodeSizes(qmp);
  return [...(await guestChains(qmp))]
    .map(([disk, { root }]) => ({ disk, node: root, sizeBytes: sizes.get(root) ?? 0 }))
    .filter(({ sizeBytes }) => sizeBytes > 0);
}

/** For the target's launch record. */
export function receivedCaptures(captures: KeptCaptures, roots: readonly DiskRoot[]): KeptCaptures {
  return captures.map((capture) => ({ ...capture, nodes: roots.map(({ node }) => node) }));
}

/** Tells the source's QEMU what to send; false if there is nothing. It sends copies, so a migration that fails has not
 * touched the kept bitmaps. */
export async function prepareBitmaps(
  qmp: QmpClient,
  captures: KeptCaptures,
  targets: readonly DiskRoot[],
  bytesPerSecond = Number.POSITIVE_INFINITY,
): Promise<boolean> {
  const disks = (await diskRoots(qmp)).flatMap(({ disk, node, sizeBytes }) => {
    // A file may have grown behind the guest's back, and QEMU aborts on a bitmap of another size.
    const alias = targets.find((it) => it.disk === disk && it.sizeBytes === sizeBytes)?.node;
    const kept = captures.filter(({ nodes }) => nodes.includes(node));
    return alias === undefined ? [] : [{ node, alias, kept, bytes: sizeBytes * kept.length }];
  });
  const totalBytes = disks.reduce((sum, { bytes }) => sum + bytes, 0);
  const bits = Math.min(maxBits, bytesPerSecond * shareSeconds);
  const granularity = Math.max(clusterBytes, 2 ** Math.ceil(Math.log2(totalBytes / bits)));
  if (granularity > maxGranularityBytes) return false;
  const mapping: QmpObject[] = [];
  for (const { node, alias, kept } of disks) {
    const bitmaps: QmpObject[] = [];
    for (const [index, { consumer }] of kept.entries()) {
      const [name, source] = [`sent-${index}`, bitmapOf(consumer)];
      await copyBitmap(qmp, source, { node, name, granularity }).then(
        () => bitmaps.push({ name, alias: source }),
        ifRefused,
      );
    }
    if (bitmaps.length > 0) mapping.push({ 'node-name': node, alias, bitmaps });
  }
  if (mapping.length === 0) return false;
  await qmp.execute('migrate-set-parameters', { 'block-bitmap-mapping': mapping });
  return true;
}

/** The copy records writes from its creation on, and the source has all before that. */
async function copyBitmap(
  qmp: QmpClient,
  source: string,
  copy: { readonly node: string; readonly name: string; readonly granularity: number },
): Promise<void> {
  const { node, name } = copy;
  await qmp.execute('block-dirty-bitmap-remove', { node, name }).catch(ifRefused);
  await qmp.execute('block-dirty-bitmap-add', copy);
  await qmp.execute('block-dirty-bitmap-merge', { node, target: name, bitmaps: [source] });
}
