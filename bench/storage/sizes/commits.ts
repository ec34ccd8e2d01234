// Commits as a database makes them: 16 scattered writes of 4 KiB at once, and a flush when all are acknowledged. fio cannot
// do that: its flushes overtake its writes, and it times the two apart. The NBD client and librbd get the same requests.

import { randomFillSync, randomInt } from 'node:crypto';
import koffi from 'koffi';
import { openNbd } from '../nbd.ts';

export const writesPerCommit = 16;
const blockBytes = 4096;

/** Ceph divides an image into objects of this size. */
export const rbdObjectBytes = 4 * 2 ** 20;

/** Resolves when so many blocks are durable. They are at random offsets, or at the start of each RBD object from `firstObject` on. */
export type Commit = (writes?: number, firstObject?: number) => Promise<void>;

/** `stepBytes`: the distance between possible offsets. */
export async function commitsOnSocket(socket: string, stepBytes = blockBytes): Promise<Commit> {
  const nbd = await openNbd(socket);
  return async (writes = writesPerCommit, firstObject?: number) => {
    await nbd.run({
      write: true,
      blockBytes,
      stepBytes,
      depth: Math.min(writes, 64),
      ms: Infinity,
      writes,
      ...(firstObject !== undefined && {
        ms: null,
        stepBytes: rbdObjectBytes,
        firstStep: firstObject,
      }),
    });
    await nbd.flush();
  };
}

/** On an image of the cluster of `startCephImage`. A commit blocks this thread. */
export function commitsOnImage(conf: string, sizeBytes: number, name = 'bench'): Commit {
  const [rados, rbd] = [koffi.load('librados.so.2'), koffi.load('librbd.so.1')];
  const checked = (library: typeof rbd, prototype: string) => {
    const call = library.func(prototype);
    return (...args: unknown[]): void => {
      const result = Number(call(...args));
      if (result < 0) throw new Error(`${prototype}: error ${-result}`);
    };
  };
  const [cluster, pool, image] = [[null], [null], [null]];
  checked(rados, 'int rados_create(_Out_ void **, const char *)')(cluster, 'admin');
  checked(rados, 'int rados_conf_read_file(void *, const char *)')(cluster[0], conf);
  checked(rados, 'int rados_connect(void *)')(cluster[0]);
  const openPool = checked(rados, 'int rados_ioctx_create(void *, const char *, _Out_ void **)');
  openPool(cluster[0], 'rbd', pool);
  const open = checked(rbd, 'int rbd_open(void *, const char *, _Out_ void **, const char *)');
  open(pool[0], name, image, null);
  const prepare = checked(rbd, 'int rbd_aio_create_completion(void *, void *, _Out_ void **)');
  const write = checked(rbd, 'int rbd_aio_write(void *, uint64_t, size_t, const void *, void *)');
  const wait = checked(rbd, 'int rbd_aio_wait_for_complete(void *)');
  const check = checked(rbd, 'int64_t rbd_aio_get_return_value(void *)');
  const flush = checked(rbd, 'int rbd_flush(void *)');
  const release = rbd.func('void rbd_aio_release(void *)');
  const data = randomFillSync(Buffer.allocUnsafeSlow(blockBytes));
  return async (writes = writesPerCommit, firstObject?: number) => {
    const completions = Array.from({ length: writes }, (_, index) => {
      const completion = [null];
      prepare(null, null, completion);
      const offset =
        firstObject === undefined
          ? randomInt(sizeBytes / blockBytes) * blockBytes
          : (firstObject + index) * rbdObjectBytes;
      write(image[0], offset, blockBytes, data, completion[0]);
      return completion[0];
    });
    for (const completion of completions) {
      wait(completion);
      check(completion);
      release(completion);
    }
    flush(image[0]);
  };
}
