// One client of a Ceph cluster, with an address of its own. All its pools are opened in the storage's RADOS namespace.

import { capabilitiesText } from '../../../model/storage/storage.ts';
import type { Setup } from '../calls.ts';
import { errno, errnoText, must, StorageError } from './errors.ts';
import { type Handle, libraries, stringAt } from './library.ts';

/** librados makes ten attempts of this length. */
const connectAttemptSeconds = 5;

export const noMonitors = ({ options }: Setup): StorageError =>
  new StorageError({
    kind: 'no-monitors',
    detail: `no quorum of Ceph monitors answers at ${options['mon_host']}`,
  });

/** A key begins with its type: 1 is `aes`, and 2 is `aes256k`. A library that does not know the type says EINVAL. */
function keyTypeError({ key, user, ...place }: Setup): StorageError | null {
  const [type] = Buffer.from(key, 'base64');
  if (type !== 2) return null;
  const detail =
    `the key of client.${user} has the type aes256k, which needs librados2 from Ceph 19.2.6, 20.2.4 or later. ` +
    'For an older library, run `ceph mon set auth_allowed_ciphers aes,aes256k`, wait 10 s, and create another user with ' +
    `\`ceph auth get-or-create client.${user}-aes ${capabilitiesText(place)} --key-type aes\``;
  return new StorageError({ kind: 'key-type', detail });
}

function connectError(number: number, setup: Setup): StorageError {
  if (number === errno.ETIMEDOUT) return noMonitors(setup);
  const unknownType = number === errno.EINVAL ? keyTypeError(setup) : null;
  if (unknownType !== null) return unknownType;
  if (number === errno.EACCES || number === errno.EPERM) {
    const detail = `Ceph refuses the key of client.${setup.user}: it is wrong or revoked, or has no capability for the monitors`;
    return new StorageError({ kind: 'denied', detail });
  }
  const detail = `cannot connect to mon_host ${setup.options['mon_host']} (${errnoText(number)}); check ceph.conf and the key`;
  return new StorageError({ kind: 'bad-config', detail });
}

/** Without the protocol (`v1:`), which some lists have and the blocklist ignores. */
export function plainAddress(text: string): string {
  return /(\d+\.[\d.]+|\[[\da-f:.]+\]):\d+\/\d+/.exec(text)?.[0] ?? text;
}

export class Connection {
  readonly setup: Setup;
  readonly cluster: Handle;
  readonly #pools = new Map<string, Handle>();
  readonly #otherPools = new Map<number, Handle>();
  #users = 0;
  #isRetired = false;
  #isShutDown = false;

  private constructor(setup: Setup, cluster: Handle) {
    this.setup = setup;
    this.cluster = cluster;
  }

  /** Rejects with a `StorageError`. Without monitors that takes most of a minute. */
  static async open(setup: Setup): Promise<Connection> {
    const made: [Handle | null] = [null];
    must(libraries().rados.create(made, setup.user), 'create a Ceph client');
    const connection = new Connection(setup, made[0] as Handle);
    try {
      await connection.#connect();
      return connection;
    } catch (error) {
      connection.retire();
      throw error;
    }
  }

  /** The storage's pool. */
  get io(): Handle {
    return this.#pools.get(this.setup.pool) as Handle;
  }

  /** Also the pool for the data of new images, if that is another one. */
  get pools(): ReadonlyMap<string, Handle> {
    return this.#pools;
  }

  /** Any pool of the cluster. Call it within `use`. */
  async poolById(id: number): Promise<Handle> {
    const { rados } = libraries();
    if (!this.#otherPools.has(id)) {
      const io: [Handle | null] = [null];
      must(await rados.openPoolById(this.cluster, id, io), `open pool ${id}`);
      rados.useNamespace(io[0], this.setup.namespace);
      if (this.#otherPools.has(id)) rados.closePool(io[0]);
      else this.#otherPools.set(id, io[0] as Handle);
    }
    return this.#otherPools.get(id) as Handle;
  }

  /** Rejects with `no-namespace`. It asks an OSD, so it is no part of connecting, which needs only the monitors. */
  async assertNamespace(): Promise<void> {
    const { pool, namespace } = this.setup;
    if (namespace === '') return;
    const exists = [false];
    const result = await this.use(() =>
      libraries().rbd.namespaceExists(this.io, namespace, exists),
    );
    must(result, `look for namespace ${namespace}`);
    if (exists[0]) return;
    const detail = `pool ${pool} has no namespace ${namespace} (\`rbd namespace create ${pool}/${namespace}\` creates it)`;
    throw new StorageError({ kind: 'no-namespace', detail });
  }

  get fsid(): string {
    const text = Buffer.alloc(64);
    const length = libraries().rados.fsid(this.cluster, text, text.length);
    return text.toString('latin1', 0, must(length, "read the cluster's id"));
  }

  get address(): string {
    const { rados } = libraries();
    const pointer: [Handle | null] = [null];
    must(rados.addresses(this.cluster, pointer), "read this client's address");
    const all = stringAt(pointer[0] as Handle);
    rados.free(pointer[0]);
    return plainAddress(all);
  }

  /** Resolves with the command's output. */
  async command(command: Readonly<Record<string, unknown>>, action: string): Promise<string> {
    const { rados } = libraries();
    const output: [Handle | null] = [null];
    const bytes = [0];
    const text = [JSON.stringify({ ...command, format: 'json' })];
    const result = await this.use(() =>
      rados.monCommand(this.cluster, text, 1, null, 0, output, bytes, null, null),
    );
    const said = output[0] === null ? '' : stringAt(output[0], bytes[0]);
    rados.free(output[0]);
    must(result, action);
    return said;
  }

  async query<Answer>(command: Readonly<Record<string, unknown>>, action: string): Promise<Answer> {
    return JSON.parse(await this.command(command, action)) as Answer;
  }

  /** Keeps the connection from being shut down while `work` runs. */
  async use<T>(work: () => Promise<T>): Promise<T> {
    this.#users += 1;
    try {
      return await work();
    } finally {
      this.#users -= 1;
      this.#shutDownIfUnused();
    }
  }

  /** Shuts the connection down when its last user has finished. */
  retire(): void {
    this.#isRetired = true;
    this.#shutDownIfUnused();
  }

  #shutDownIfUnused(): void {
    if (!this.#isRetired || this.#users > 0 || this.#isShutDown) return;
    this.#isShutDown = true;
    const { rados } = libraries();
    for (const io of [...this.#pools.values(), ...this.#otherPools.values()]) rados.closePool(io);
    void rados.shutdown(this.cluster);
  }

  async #connect(): Promise<void> {
    const { rados } = libraries();
    const { setup, cluster } = this;
    const seconds = String(Math.ceil(setup.requestTimeoutMs / 1000));
    const options = {
      ...setup.options,
      rados_osd_op_timeout: seconds,
      rados_mon_op_timeout: seconds,
      client_mount_timeout: String(connectAttemptSeconds),
      ms_async_op_threads: '1',
      // A parent then stays in Ceph's trash until its last child is gone.
      rbd_move_parent_to_trash_on_remove: 'true',
      key: setup.key,
    };
    for (const [option, value] of Object.entries(options)) {
      if (rados.confSet(cluster, option, value) === 0) continue;
      const detail = `librados does not accept the option ${option} of ceph.conf`;
      throw new StorageError({ kind: 'bad-config', detail });
    }
    const result = await rados.connect(cluster);
    if (result < 0) throw connectError(-result, setup);
    const wanted = (setup.fsid ?? setup.options['fsid'] ?? this.fsid).toLowerCase();
    if (wanted !== this.fsid) {
      const detail = `the monitors belong to the Ceph cluster ${this.fsid}, not to ${wanted}`;
      throw new StorageError({ kind: 'bad-config', detail });
    }
    for (const pool of new Set([
      setup.pool,
      setup.options['rbd_default_data_pool'] ?? setup.pool,
    ])) {
      await this.#openPool(pool);
    }
  }

  async #openPool(pool: string): Promise<void> {
    const { rados } = libraries();
    const io: [Handle | null] = [null];
    const result = await rados.openPool(this.cluster, pool, io);
    if (result === -errno.ENOENT) throw noPool(pool);
    if (result < 0) throw connectError(-result, this.setup);
    // In a full pool, a write then fails if it needs space, instead of waiting.
    rados.setFullTry(io[0]);
    rados.useNamespace(io[0], this.setup.namespace);
    this.#pools.set(pool, io[0] as Handle);
  }
}

export const noPool = (pool: string): StorageError =>
  new StorageError({ kind: 'no-pool', detail: `Ceph has no pool ${pool}` });
