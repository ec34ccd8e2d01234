// The content of a layer object: a qcow2 image on a device of fixed size
// (https://www.qemu.org/docs/master/interop/qcow2.html). The empty image is a function of the disk's size alone. It names
// no backing file, because each user of a layer is given the whole chain.
//
// Clusters have 32 subclusters of 4 KiB, so an aligned write of 4 KiB copies nothing from the layer below.

import { limits } from '../limits.ts';

const mebibyte = 1024 * 1024;
const magic = 0x5146_49fb;
const clusterBits = 17;
export const clusterBytes = 2 ** clusterBits;
export const l2EntryBytes = 16;
const refcountOrder = 4;
const refcountBytes = 2 ** refcountOrder / 8;
const extendedL2Feature = 1n << 4n;
const headerBytes = 112;
const blockBytes = 4096;

/** The clusters of the empty image. One cluster of the refcount table covers 128 TiB, so the table never moves. */
const place = { refcountTable: 1, refcountBlock: 2, l1Table: 3 };

const clustersFor = (bytes: number): number => Math.ceil(bytes / clusterBytes);
const l2TableCount = (diskBytes: number): number =>
  clustersFor(clustersFor(diskBytes) * l2EntryBytes);
const emptyClusters = (diskBytes: number): number =>
  place.l1Table + clustersFor(l2TableCount(diskBytes) * 8);

/** The size of all L2 tables of a full layer. */
export const layerTableBytes = (diskBytes: number): number =>
  l2TableCount(diskBytes) * clusterBytes;

/** The size of the object for a layer of this disk: the fully allocated image, and slack for the clusters that a crash
 * leaks. A layer never frees a cluster, so it does not fragment. */
export function layerObjectBytes(diskBytes: number): number {
  const slackBytes = 16 * mebibyte + Math.min(diskBytes / 8, 256 * 1024 * mebibyte);
  const clusters =
    emptyClusters(diskBytes) + l2TableCount(diskBytes) + clustersFor(diskBytes + slackBytes);
  const refcountBlocks = clustersFor(clusters * refcountBytes) + 1;
  return Math.ceil(((clusters + refcountBlocks) * clusterBytes) / mebibyte) * mebibyte;
}

/** Whether it is the header of a layer, with an L1 table that fits its size. Accepted blocks can hold anything. */
export function isLayerHeader(header: DataView): boolean {
  const diskBytes = Math.min(Number(header.getBigUint64(24)), limits.maxDiskBytes);
  return header.getUint32(0) === magic && header.getUint32(36) <= 2 * l2TableCount(diskBytes);
}

/** Whether this write to a layer looks like a whole refcount block: it begins with counts of 0 and 1, and not only with 0. A
 * guest's data can look the same. */
export function mayBeRefcountBlock(offset: number, bytes: Uint8Array): boolean {
  if (bytes.length !== clusterBytes || offset % clusterBytes !== 0) return false;
  let isUsed = false;
  for (let at = 0; at < blockBytes; at += refcountBytes) {
    if (bytes[at] !== 0 || (bytes[at + 1] as number) > 1) return false;
    isUsed ||= bytes[at + 1] === 1;
  }
  return isUsed;
}

/** Written at offset 0 of an object that reads as zeros, this makes it an empty layer of this disk. */
export function emptyLayerImage(diskBytes: number): Uint8Array {
  const image = new Uint8Array(place.refcountBlock * clusterBytes + blockBytes);
  const view = new DataView(image.buffer);
  view.setUint32(0, magic);
  view.setUint32(4, 3); // the version
  view.setUint32(20, clusterBits);
  view.setBigUint64(24, BigInt(diskBytes));
  view.setUint32(36, l2TableCount(diskBytes));
  view.setBigUint64(40, BigInt(place.l1Table * clusterBytes));
  view.setBigUint64(48, BigInt(place.refcountTable * clusterBytes));
  view.setUint32(56, 1);
  view.setBigUint64(72, extendedL2Feature);
  view.setUint32(96, refcountOrder);
  view.setUint32(100, headerBytes);
  const refcounts = place.refcountBlock * clusterBytes;
  view.setBigUint64(place.refcountTable * clusterBytes, BigInt(refcounts));
  for (let cluster = 0; cluster < emptyClusters(diskBytes); cluster += 1) {
    view.setUint16(refcounts + cluster * refcountBytes, 1);
  }
  return image;
}
