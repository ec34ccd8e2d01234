// The functions of librados and librbd that Holdfast uses (rados/librados.h, rbd/librbd.h, Ceph 16 or later). Those that
// wait for Ceph run on a thread, and return a promise.

import koffi from 'koffi';
import { StorageError } from './errors.ts';

/** An opaque pointer. */
export type Handle = bigint;

type Direct<Result = number> = (...args: unknown[]) => Result;
type Blocking = (...args: unknown[]) => Promise<number>;

function open(file: string, debianPackage: string) {
  try {
    const loaded = koffi.load(file);
    const declare = (signature: string) => {
      try {
        return loaded.func(signature);
      } catch (error) {
        const detail = `${file} is too old (${(error as Error).message}); install ${debianPackage} from Ceph 16 or later`;
        throw new StorageError({ kind: 'missing-package', detail, package: debianPackage });
      }
    };
    return {
      direct: <Result = number>(signature: string) => declare(signature) as Direct<Result>,
      blocking(signature: string): Blocking {
        const declared = declare(signature);
        return (...args) =>
          new Promise((resolve, reject) => {
            declared.async(...args, (error: Error | null, result: number | bigint | undefined) =>
              error ? reject(error) : resolve(Number(result ?? 0)),
            );
          });
      },
    };
  } catch {
    const detail = `${file} cannot be loaded; install the package ${debianPackage}`;
    throw new StorageError({ kind: 'missing-package', detail, package: debianPackage });
  }
}

function loadRados() {
  const { direct, blocking } = open('librados.so.2', 'librados2');
  return {
    create: direct('int rados_create(_Out_ void **cluster, const char *user)'),
    confSet: direct('int rados_conf_set(void *cluster, const char *option, const char *value)'),
    connect: blocking('int rados_connect(void *cluster)'),
    shutdown: blocking('void rados_shutdown(void *cluster)'),
    fsid: direct('int rados_cluster_fsid(void *cluster, void *text, size_t length)'),
    addresses: direct('int rados_getaddrs(void *cluster, _Out_ void **text)'),
    free: direct('void rados_buffer_free(void *buffer)'),
    monCommand: blocking(
      'int rados_mon_command(void *cluster, const char **command, size_t commands, void *input, size_t inputBytes, ' +
        '_Out_ void **output, _Out_ size_t *outputBytes, void *status, void *statusBytes)',
    ),
    waitForLatestOsdmap: blocking('int rados_wait_for_latest_osdmap(void *cluster)'),
    openPool: blocking('int rados_ioctx_create(void *cluster, const char *pool, _Out_ void **io)'),
    openPoolById: blocking('int rados_ioctx_create2(void *cluster, int64_t pool, _Out_ void **io)'),
    poolId: direct<number | bigint>('int64_t rados_ioctx_get_id(void *io)'),
    useNamespace: direct('void rados_ioctx_set_namespace(void *io, const char *name)'),
    closePool: direct('void rados_ioctx_destroy(void *io)'),
    setFullTry: direct('void rados_set_pool_full_try(void *io)'),
    newCompletion: direct('int rados_aio_create_completion2(void *, void *, _Out_ void **made)'),
    startStat: direct(
      'int rados_aio_stat(void *io, const char *object, void *completion, void *, void *)',
    ),
    isComplete: direct('int rados_aio_is_complete(void *completion)'),
    resultOf: direct('int rados_aio_get_return_value(void *completion)'),
    releaseCompletion: direct('void rados_aio_release(void *completion)'),
    newWrite: direct<Handle>('void *rados_create_write_op()'),
    assertExists: direct('void rados_write_op_assert_exists(void *write)'),
    addExec: direct(
      'void rados_write_op_exec(void *write, const char *cls, const char *method, void *input, size_t bytes, void *)',
    ),
    operate: blocking(
      'int rados_write_op_operate(void *write, void *io, const char *object, void *, int flags)',
    ),
    releaseWrite: direct('void rados_release_write_op(void *write)'),
    exec: blocking(
      'int rados_exec(void *io, const char *object, const char *cls, const char *method, ' +
        'void *input, size_t inputBytes, void *output, size_t outputBytes)',
    ),
    waitForCompletion: blocking('int rados_aio_wait_for_complete(void *completion)'),
    versionOf: direct<number | bigint>('uint64_t rados_aio_get_version(void *completion)'),
    releaseSnapshotId: blocking('int rados_ioctx_selfmanaged_snap_remove(void *io, uint64_t id)'),
    listLockers: blocking(
      'int64_t rados_list_lockers(void *io, const char *object, const char *lock, _Out_ int *exclusive, ' +
        'void *tag, _Inout_ size_t *tagBytes, void *clients, _Inout_ size_t *clientsBytes, ' +
        'void *cookies, _Inout_ size_t *cookiesBytes, void *addresses, _Inout_ size_t *addressesBytes)',
    ),
    breakLock: blocking(
      'int rados_break_lock(void *io, const char *object, const char *lock, const char *client, const char *cookie)',
    ),
  };
}

function loadRbd() {
  const { direct, blocking } = open('librbd.so.1', 'librbd1');
  koffi.proto('int OnExtent(uint64_t offset, size_t length, int exists, void *)');
  koffi.proto('int OnProgress(uint64_t done, uint64_t total, void *)');
  return {
    create: blocking(
      'int rbd_create2(void *io, const char *name, uint64_t bytes, uint64_t features, _Inout_ int *order)',
    ),
    newOptions: direct('void rbd_image_options_create(_Out_ void **options)'),
    setOption: direct(
      'int rbd_image_options_set_uint64(void *options, int option, uint64_t value)',
    ),
    freeOptions: direct('void rbd_image_options_destroy(void *options)'),
    clone: blocking(
      'int rbd_clone3(void *parentIo, const char *parent, const char *snapshot, void *io, const char *name, void *options)',
    ),
    flatten: blocking('int rbd_flatten_with_progress(void *image, OnProgress *onProgress, void *)'),
    rebuildObjectMap: blocking(
      'int rbd_rebuild_object_map(void *image, OnProgress *onProgress, void *)',
    ),
    remove: blocking('int rbd_remove(void *io, const char *name)'),
    namespaceExists: blocking(
      'int rbd_namespace_exists(void *io, const char *name, _Out_ bool *exists)',
    ),
    list: blocking('int rbd_list(void *io, void *names, _Inout_ size_t *bytes)'),
    open: blocking(
      'int rbd_open(void *io, const char *name, _Out_ void **image, const char *snapshot)',
    ),
    openReadOnly: blocking(
      'int rbd_open_read_only(void *io, const char *name, _Out_ void **image, const char *snapshot)',
    ),
    openReadOnlyById: blocking(
      'int rbd_open_by_id_read_only(void *io, const char *id, _Out_ void **image, const char *snapshot)',
    ),
    dataPoolId: blocking('int64_t rbd_get_data_pool_id(void *image)'),
    parent: blocking('int rbd_get_parent(void *image, void *parent, void *snapshot)'),
    freeParent: direct('void rbd_linked_image_spec_cleanup(void *parent)'),
    freeSnapshot: direct('void rbd_snap_spec_cleanup(void *snapshot)'),
    close: blocking('int rbd_close(void *image)'),
    id: direct('int rbd_get_id(void *image, void *id, size_t bytes)'),
    size: blocking('int rbd_get_size(void *image, _Out_ uint64_t *bytes)'),
    resize: blocking(
      'int rbd_resize2(void *image, uint64_t bytes, bool mayShrink, OnProgress *onProgress, void *)',
    ),
    createSnapshot: blocking('int rbd_snap_create(void *image, const char *name)'),
    removeSnapshot: blocking('int rbd_snap_remove(void *image, const char *name)'),
    removeSnapshotById: blocking('int rbd_snap_remove_by_id(void *image, uint64_t id)'),
    snapshots: blocking('int rbd_snap_list(void *image, void *snapshots, _Inout_ int *count)'),
    freeSnapshots: direct('void rbd_snap_list_end(void *snapshots)'),
    snapshotNamespace: blocking(
      'int rbd_snap_get_namespace_type(void *image, uint64_t id, _Out_ int *type)',
    ),
    rollBack: blocking('int rbd_snap_rollback(void *image, const char *name)'),
    watchers: blocking('int rbd_watchers_list(void *image, void *watchers, _Inout_ size_t *count)'),
    freeWatchers: direct('void rbd_watchers_list_cleanup(void *watchers, size_t count)'),
    metadata: blocking(
      'int rbd_metadata_list(void *image, const char *after, uint64_t count, ' +
        'void *keys, _Inout_ size_t *keysBytes, void *values, _Inout_ size_t *valuesBytes)',
    ),
    updateFeatures: blocking(
      'int rbd_update_features(void *image, uint64_t features, uint8_t enabled)',
    ),
    features: blocking('int rbd_get_features(void *image, _Out_ uint64_t *features)'),
    read: blocking('int64_t rbd_read(void *image, uint64_t offset, size_t length, void *data)'),
    write: blocking('int64_t rbd_write(void *image, uint64_t offset, size_t length, void *data)'),
    zero: blocking(
      'int64_t rbd_write_zeroes(void *image, uint64_t offset, size_t length, int, int)',
    ),
    flush: blocking('int rbd_flush(void *image)'),
    extents: blocking(
      'int rbd_diff_iterate2(void *image, void *, uint64_t offset, uint64_t length, ' +
        'uint8_t withParent, uint8_t wholeObjects, OnExtent *onExtent, void *)',
    ),
  };
}

interface Libraries {
  readonly rados: ReturnType<typeof loadRados>;
  readonly rbd: ReturnType<typeof loadRbd>;
}

let loaded: Libraries | null = null;

// koffi runs each call on a stack of its own, whose default size is too small for these libraries.
koffi.config({ sync_stack_size: 2 ** 22, async_stack_size: 2 ** 21 });

/** Throws `missing-package`. A later call tries again, because the package may have been installed. */
export function libraries(): Libraries {
  loaded ??= { rados: loadRados(), rbd: loadRbd() };
  return loaded;
}

/** Gives `call` a callback for progress that librbd may call from any of its threads. A negative result ends the operation. */
export async function withProgress<T>(
  onProgress: (done: number, total: number) => number,
  call: (callback: unknown) => Promise<T>,
): Promise<T> {
  const callback = koffi.register(
    (done: number | bigint, total: number | bigint) => onProgress(Number(done), Number(total)),
    koffi.pointer('OnProgress'),
  );
  try {
    return await call(callback);
  } finally {
    koffi.unregister(callback);
  }
}

/** The string at a pointer. Without a length it ends at the first zero byte. */
export function stringAt(pointer: Handle, length = -1): string {
  return length === 0 ? '' : (koffi.decode(pointer, 'char', length) as string);
}

/** The strings in the first `bytes` of a buffer, each of which ends with a zero byte. */
export function stringsIn(buffer: Buffer, bytes: number): string[] {
  return buffer.toString('utf8', 0, bytes).split('\0').slice(0, -1);
}
