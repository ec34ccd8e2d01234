// A disk of a VM, or of one of its snapshots, as the content of a new disk. It is read from a capture, as for a clone.

import { HoldfastError, reworded } from '../../../../model/errors.ts';
import { advise, option } from '../../../../model/facts/action.ts';
import type { VmId } from '../../../../model/ids.ts';
import { limits } from '../../../../model/limits.ts';
import { readySnapshot } from '../../../../model/snapshots/chain.ts';
import { definitionAt } from '../../../../model/snapshots/disk-history.ts';
import { assertWholeSnapshot } from '../../../../model/standby/recovery-points.ts';
import { assertNoStandby } from '../../../../model/standby/standby.ts';
import { hardDisks, isObjectDisk, isScratch } from '../../../../model/vm/vm.ts';
import { UnreadableRanges } from '../../../../ports/nbd/unreadable-ranges.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import type { TaskControl } from '../../../services/tasks/registry.ts';
import { assertAccessible, assertReady } from '../../../services/vm/in-use.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { DiskContent, SourceFacts } from './content.ts';

export interface VmSource extends SourceFacts {
  readonly vm: VmId;
  readonly disk: string;
  readonly snapshot?: string;
}

/** ISO images and the state of firmware and TPM are not among the `disks`. */
export function hardDiskNamed<Disk extends { readonly name: string }>(
  owner: string,
  disks: readonly Disk[],
  wanted: string,
): Disk {
  const disk = disks.find(({ name }) => name === wanted);
  if (disk !== undefined) return disk;
  const names = disks.map(({ name }) => name).join(', ') || 'none';
  const text = `${owner} has no hard disk "${wanted}"; it has ${names}`;
  throw new HoldfastError('unknown-object', text, { hint: '' });
}

/** The size of a file is known only once it is open. */
export function findVmSource(view: VmView, disk: string, snapshot?: string): VmSource {
  const { vm, name, spec } = view;
  assertReady(view);
  assertAccessible(view);
  // The present disks of a standby VM may be half written.
  if (snapshot === undefined) assertNoStandby(spec, 'read without --snapshot');
  const { disks } =
    snapshot === undefined ? spec : definitionAt(spec, readySnapshot(spec, snapshot));
  const owner = snapshot === undefined ? `VM ${name}` : `Snapshot ${snapshot} of VM ${name}`;
  const found = hardDiskNamed(owner, hardDisks(disks), disk);
  if (snapshot !== undefined) assertWholeSnapshot(readySnapshot(spec, snapshot), disk);
  const text = `${name}/${disk}${snapshot === undefined ? '' : ` in snapshot ${snapshot}`}`;
  const sizeBytes = 'sizeBytes' in found ? found.sizeBytes : limits.minDiskBytes;
  if (!isScratch(found)) return { vm, disk, text, sizeBytes, ...(snapshot && { snapshot }) };
  throw new HoldfastError('bad-request', `${text} is a scratch disk, which is never copied`, {
    hint: '',
  });
}

/** The source must run on this host, or be off. It is busy until its content has been copied, or `work` ends. */
export async function withCapturedDisk<Result>(
  context: ManagerContext,
  source: VmSource,
  { control }: TaskControl,
  work: (content: DiskContent) => Promise<Result>,
): Promise<Result> {
  const { disk, snapshot, text } = source;
  const capture = await context.captures.open(context.views.find(source.vm), {
    purpose: 'copied',
    isReadOnce: true,
    onlyDisk: disk,
    control: control.step(),
    ...(snapshot !== undefined && { snapshot }),
  });
  try {
    const from = capture.disks.find(({ name }) => name === disk);
    if (from === undefined) {
      throw new HoldfastError('inaccessible', `${text} is not accessible, or was removed`);
    }
    const isInStore = capture.spec.disks.some((one) => one.name === disk && isObjectDisk(one));
    const ranges = new UnreadableRanges(capture.spec.name, false);
    const copyTo: DiskContent['copyTo'] = async ({ socket, name: exportName }, ended) => {
      await context.nbd
        .copy({
          from,
          to: { socket, exportName },
          onProgress: (doneBytes) => control.reportBytes(doneBytes, from.sizeBytes),
          until: Promise.race([ended, capture.broken]),
          unreadable: isInStore ? { disk, ranges } : undefined,
        })
        .catch(async (error: unknown) => {
          await capture.verify(); // a broken capture has the better reason
          throw copyFailure(text, error);
        });
      await capture.verify();
      await capture.close();
    };
    return await work({ text, sizeBytes: from.sizeBytes, copyTo });
  } finally {
    await capture.close();
  }
}

function copyFailure(source: string, error: unknown): HoldfastError {
  const isUnreadable = error instanceof HoldfastError && error.details?.kind === 'unreadable-block';
  const hint = advise`To get all the rest, clone the VM with ${option('skipUnreadable', '--skip-unreadable')}, and copy from the clone.`;
  return reworded(error, (why) => `${source} cannot be copied: ${why}`, isUnreadable ? hint : '');
}
