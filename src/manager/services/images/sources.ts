// Opens what a host can copy into a new disk: an image of the library, or a URL.

import { HoldfastError, reworded } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { defaultMaxImageBytes, isUrl, publicSource } from '../../../model/images/image.ts';
import type { LinkParent } from '../../../model/storage/links.ts';
import { type DiskSpec, isRbdDisk } from '../../../model/vm/vm.ts';
import type { ServedDisk } from '../../../ports/guests.ts';
import type { DownloadJob, OpenImage } from '../../../ports/image-downloads.ts';
import type { HostContext } from '../../context/host.ts';
import type { TaskControl } from '../tasks/registry.ts';
import { readyImage } from './lookup.ts';

export type ImageTask = Pick<TaskControl, 'control' | 'progress'>;

export interface Source extends Pick<OpenImage, 'facts'> {
  /** The disk must read as zeros. It is not flushed. */
  readonly copyTo: (disk: ServedDisk) => Promise<void>;
  /** What a new disk can be linked to instead; null if it needs a copy. The first call for a storage copies the image there. */
  readonly parentFor: (disk: DiskSpec) => Promise<LinkParent | null>;
}

type Limits = Partial<Pick<DownloadJob, 'checksum' | 'maxBytes'>>;
type Open = (from: string, limits?: Limits) => Promise<Source>;

export function createImageSources(context: HostContext) {
  const { imageDownloads, self, storage, nbd, onStop, runner } = context;

  function download(job: DownloadJob): Promise<OpenImage> {
    if (imageDownloads !== undefined) return imageDownloads.open(job);
    throw new HoldfastError('download-failed', `${self} cannot download images`);
  }

  async function fromLibrary(
    name: string,
    until: Promise<unknown>,
  ): Promise<OpenImage & { readonly id: VmId }> {
    await storage.caughtUp();
    const { vm, spec } = readyImage(storage, name);
    function fail(error: unknown): never {
      if (storage.vm(vm)?.lifecycle === 'ready')
        throw reworded(error, (why) => `Cannot copy ${name}: ${why}`);
      throw removedMeanwhile(name);
    }
    const from = await storage.readImage(vm).catch(fail);
    return {
      id: vm,
      facts: spec.libraryImage,
      copyTo({ socket, name: exportName }, onPart) {
        const onProgress = (doneBytes: number) => onPart(doneBytes / from.sizeBytes);
        return nbd.copy({ from, to: { socket, exportName }, onProgress, until }).catch(fail);
      },
      async close() {},
    };
  }

  return {
    /** What `work` opens is closed when it ends. */
    async using<Result>(task: ImageTask, work: (open: Open) => Promise<Result>): Promise<Result> {
      const { promise: cancelled, resolve: cancel } = Promise.withResolvers<HoldfastError>();
      task.control.onCancel(cancel);
      const forget = onStop(() =>
        cancel(new HoldfastError('stopped', `The daemon of ${self} is stopping`)),
      );
      const opened: OpenImage[] = [];
      const open: Open = async (from, { checksum, maxBytes = defaultMaxImageBytes } = {}) => {
        const onProgress = task.progress.bind(task);
        const image: OpenImage & { readonly id?: VmId } = isUrl(from)
          ? await download({ url: from, checksum, maxBytes, onProgress, cancelled })
          : await fromLibrary(from, cancelled);
        opened.push(image);
        const onPart = (part: number) => task.progress(`Copying ${publicSource(from)}`, 100 * part);
        const copyTo = (disk: ServedDisk) =>
          image.copyTo(disk, onPart).finally(() => task.control.assertWanted());
        const parentFor = async (disk: DiskSpec): Promise<LinkParent | null> => {
          const { id } = image;
          if (id === undefined || !isRbdDisk(disk)) return null;
          task.progress(`Preparing ${from} in storage ${disk.storage}`);
          return runner.baseImages
            .parentIn(disk.storage, id, task.control, (base, flush) => copyTo(base).then(flush))
            .catch((error: unknown) => {
              if (storage.vm(id)?.lifecycle !== 'ready') throw removedMeanwhile(from);
              throw reworded(
                error,
                (why) => `Cannot prepare ${from} in storage ${disk.storage}: ${why}`,
              );
            });
        };
        return { facts: image.facts, copyTo, parentFor };
      };
      try {
        return await work(open);
      } finally {
        forget();
        cancel(new HoldfastError('stopped', 'The copy was ended'));
        for (const image of opened) await image.close();
      }
    },
  };
}

function removedMeanwhile(name: string): HoldfastError {
  return new HoldfastError('unknown-image', `${name} was removed while it was being copied`);
}
