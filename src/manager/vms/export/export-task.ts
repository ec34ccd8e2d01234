// The task of `vm export --ova`. It holds a capture on the VM's host, and answers the reads of the host that sends the OVA.
// It never opens a second capture once it has offered one, so the id of the task stands for one instant.

import type { VmCapture } from '../../../model/capture/capture.ts';
import { asHoldfastError, HoldfastError, reworded } from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';
import { readySnapshot } from '../../../model/snapshots/chain.ts';
import { assertWholeSnapshot } from '../../../model/standby/recovery-points.ts';
import { hardDisks, isScratch } from '../../../model/vm/vm.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import { unlessObstacle } from '../../../ports/clock.ts';
import { isIoError } from '../../../ports/nbd/client.ts';
import type { DiskReader } from '../../../storage/api/export-copy.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { TaskControl } from '../../services/tasks/registry.ts';
import { assertAccessible, assertReady } from '../../services/vm/in-use.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { ExportContent, ExportMessages, ExportRange } from './messages.ts';

export interface ExportOrder {
  readonly snapshot?: string | undefined;
  readonly isReadOnce: boolean;
  /** The host that sends the OVA. */
  readonly sender: HostId;
}

interface Offer {
  readonly content: ExportContent;
  readonly task: TaskControl;
  readonly capture: VmCapture;
  readonly readers: Map<string, DiskReader & { close(): void }>;
  readonly finished: PromiseWithResolvers<void>;
  usedAtMs: number;
  failure: HoldfastError | null;
}

/** A download that is paused must not keep its VM busy for ever. */
const idleMs = 600_000;
const pollMs = 1000;

export function defineExportTask(context: ManagerContext) {
  const offers = new Map<string, Offer>();
  answerReads(context, offers);
  return context.dispatcher.define<ExportOrder, object>({
    kind: 'vm.export',
    feature: 'ovaExport',
    message: 'manager.exportVm',
    whileOff: 'lockHolder',
    endsWithDaemon: true,
    describe: ({ name }) => ({ title: `Export VM ${name}` }),
    check(view, { snapshot }) {
      assertReady(view);
      assertAccessible(view);
      if (snapshot !== undefined) assertWholeSnapshot(readySnapshot(view.spec, snapshot));
    },
    work: (view, order, task) => offerCapture(context, offers, { view, order, task }),
  });
}

async function offerCapture(
  context: ManagerContext,
  offers: Map<string, Offer>,
  { view, order, task }: { view: VmView; order: ExportOrder; task: TaskControl },
): Promise<object> {
  const { clock, nbd, storagePeer, self } = context;
  const { snapshot, isReadOnce, sender } = order;
  const capture = await context.captures.open(view, {
    purpose: 'exported',
    isReadOnce,
    control: task.control,
    ...(snapshot !== undefined && { snapshot }),
  });
  const { spec, consistency, consistencyNote } = capture;
  const wanted = hardDisks(spec.disks).filter((disk): boolean => !isScratch(disk));
  const disks = capture.disks.filter(({ name }) => wanted.some((one) => one.name === name));
  const sizes = disks.map(({ name, sizeBytes }) => ({ name, sizeBytes }));
  const offer: Offer = {
    content: { spec, disks: sizes, consistency, consistencyNote },
    ...{ task, capture, readers: new Map(), finished: Promise.withResolvers<void>() },
    ...{ usedAtMs: clock.now(), failure: null },
  };
  function obstacle(): HoldfastError | null {
    if (sender !== self && !storagePeer.isConnected(sender))
      return new HoldfastError('unreachable', `${sender}, which sends the OVA, does not answer`);
    if (clock.now() - offer.usedAtMs < idleMs) return null;
    return new HoldfastError('timeout', `the download has stalled for ${idleMs / 60_000} min`);
  }
  try {
    const missing = wanted.find(({ name }) => disks.every((one) => one.name !== name));
    if (missing) throw new HoldfastError('inaccessible', `its ${missing.name} is not accessible`);
    for (const disk of disks) offer.readers.set(disk.name, await nbd.connect(disk));
    offers.set(task.id, offer);
    void capture.broken.then(offer.finished.reject);
    task.control.onCancel(offer.finished.reject);
    await unlessObstacle(clock, pollMs, offer.finished.promise, obstacle);
    return {};
  } catch (error) {
    // A new error without the cause, which could make the dispatcher begin again.
    const { code, message } = asHoldfastError(error);
    const text = `VM ${spec.name} was not exported: ${message}`;
    offer.failure = new HoldfastError(code, text, { hint: 'Export it again.' });
    throw offer.failure;
  } finally {
    for (const reader of offer.readers.values()) reader.close();
    await capture.close();
    offers.delete(task.id);
  }
}

function answerReads({ storagePeer, clock }: ManagerContext, offers: Map<string, Offer>): void {
  const peer = typedPeer<ExportMessages>(storagePeer);
  function offerOf(task: string): Offer {
    const offer = offers.get(task);
    if (offer === undefined) throw new HoldfastError('stopped', 'The export has ended');
    if (offer.failure !== null) throw offer.failure;
    offer.usedAtMs = clock.now();
    return offer;
  }
  async function ask<Result>(
    { task, disk, offset, part }: ExportRange & { readonly task: string },
    question: (reader: DiskReader) => Promise<Result>,
  ): Promise<Result> {
    const offer = offerOf(task);
    const reader = offer.readers.get(disk);
    if (reader === undefined) throw new HoldfastError('internal', `The export has no ${disk}`);
    offer.task.progress(`Reading ${disk}`, 100 * part);
    return question(reader).catch((error: unknown) => {
      const place = `${offer.content.spec.name}/${disk} cannot be read after byte ${offset}`;
      const hint = isIoError(error)
        ? '`holdfast disk export --skip-unreadable` copies the rest.'
        : '';
      throw offer.failure ?? reworded(error, (why) => `${place}: ${why}`, hint);
    });
  }
  peer.serve('export.content', ({ task }) => offers.get(task)?.content ?? null);
  peer.serve('export.zeroBytes', (range) =>
    ask(range, (reader) => reader.zeroBytes(range.offset, range.length)),
  );
  peer.on('export.read', (_from, range, _payload, reply) => {
    ask(range, (reader) => reader.read(range.offset, range.length)).then(
      (bytes) => reply.ok(null, bytes),
      (error: unknown) => reply.fail(asHoldfastError(error)),
    );
  });
  peer.serve('export.finish', async ({ task }) => {
    const { capture, finished } = offerOf(task);
    await capture.verify();
    finished.resolve();
    return null;
  });
}
