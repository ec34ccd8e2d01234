// The home worker of an object. Hosts compute this for each other, so it is a wire format and must never change.

import type { ObjectId } from '../../model/ids.ts';

/** The worker, of `count`, that opens the object's disk, and serves its components to other hosts. The hash is FNV-1a, with the high
 * bits folded into the low ones. */
export function shardOf(object: ObjectId, count: number): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < object.length; at += 1) {
    hash = Math.imul(hash ^ object.charCodeAt(at), 0x01000193);
  }
  return ((hash ^ (hash >>> 16)) >>> 0) % count;
}
