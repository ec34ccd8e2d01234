// The Ceph clients that may have a VM's images open, as the VM's record lists them. A client is listed before it may
// write, and stays listed until it is fenced. See docs/internals/protocols/ceph.md.

import type { Epoch, HostId } from '../ids.ts';
import type { JsonValue } from '../json.ts';

/** The key of the list in the metadata of the runner's service. */
export const cephClientsKey = 'cephClients';

export type CephClient = {
  readonly storage: string;
  readonly image: string;
  readonly address: string;
  readonly host: HostId;
  /** The epoch of the VM's lock when the client was listed. */
  readonly epoch: Epoch;
  /** The Ceph user as which it has connected. Release 0.7.0 does not record it. */
  readonly user?: string;
  /** Absent: its process may be alive, and may write. `killed`: its process is gone, but its last writes may still be on
   * their way. `idle`: it has no write in flight, and never sends another. */
  readonly state?: 'killed' | 'idle';
  /** `snapshot`: a daemon creates or restores a snapshot, or flattens the image, through it. `base`: a daemon writes the image
   * of a live restore through it. Such a client never has a `state`: the end of a guest says nothing of it. */
  readonly use?: 'snapshot' | 'base';
};

export function readClients(value: JsonValue | undefined): readonly CephClient[] {
  return Array.isArray(value) ? (value as readonly CephClient[]) : [];
}

export function isLiveWriter({ state, use }: CephClient): boolean {
  return state === undefined && use === undefined;
}
