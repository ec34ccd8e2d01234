// Named storages: Ceph pools that hold VM disks as RBD images. A definition is a cluster setting.

/** Names the built-in store wherever a storage can be chosen. No definition has this name. */
export const builtInStorage = 'builtin';

/** The `needs` entry of a VM that has, or is getting, a disk on Ceph. */
export const rbdNeed = 'rbd';

/** The value of the setting `storage`. It never enters a VM's record, and `key` never leaves the hosts. */
export type StorageDefinition = {
  readonly type: 'ceph';
  /** The text of the `ceph.conf` that clients use, without keys and without paths of any one host. */
  readonly conf: string;
  readonly pool: string;
  /** The RADOS namespace of the images, in `pool` and in the pool of their data. Absent: the default namespace. */
  readonly namespace?: string;
  /** Without `client.`. */
  readonly user: string;
  /** The cephx secret, in base64. */
  readonly key: string;
  /** The Ceph cluster's id, as `storage add` found it. */
  readonly fsid?: string;
  readonly createdAt: number;
};

/** What a client needs to connect. The key is behind a function, so that no JSON or log of this object has it. */
export interface CephAccess extends Omit<StorageDefinition, 'type' | 'key' | 'createdAt'> {
  /** The storage's name. */
  readonly name: string;
  readonly key: () => string;
}

export function accessOf(name: string, definition: StorageDefinition): CephAccess {
  const { conf, pool, namespace, user, key, fsid } = definition;
  const optional = { ...(namespace && { namespace }), ...(fsid && { fsid }) };
  return { name, conf, pool, user, key: () => key, ...optional };
}

interface Place {
  readonly pool: string;
  readonly namespace?: string | undefined;
}

/** Such as `pool vms`, or `namespace blue of pool vms`. */
export function placeText({ pool, namespace }: Place): string {
  return namespace ? `namespace ${namespace} of pool ${pool}` : `pool ${pool}`;
}

/** The capabilities that a storage's key needs, as arguments of `ceph auth`. */
export function capabilitiesText({ pool, namespace }: Place): string {
  return `mon 'profile rbd' osd 'profile rbd pool=${pool}${namespace ? ` namespace=${namespace}` : ''}'`;
}
