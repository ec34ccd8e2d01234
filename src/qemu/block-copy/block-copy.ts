// Copies a disk of a running guest with QEMU's blockdev-mirror. The job is finalised by hand, so it switches to the
// target only in `settle`. The launch record names the block copy before QEMU is told, for a later daemon.

import { HoldfastError } from '../../model/errors.ts';
import { hasDefect } from '../../model/qemu/defects.ts';
import { answers } from '../../platform/linux/socket-probe.ts';
import { runTool } from '../../platform/tool.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type {
  BlockCopy,
  BlockCopyProgress,
  BlockCopyTarget,
} from '../../ports/hypervisor/block-copy.ts';
import { nbdNode, pathNode } from '../devices/disks.ts';
import { fileNodeName } from '../devices/layer-nodes.ts';
import { openLocked, withLock } from '../disk-locks.ts';
import type { GuestAccess } from '../guest-access.ts';
import { importDisk } from '../jail/sockets.ts';
import type { DiskLock } from '../machine-launch.ts';
import {
  awaitStep,
  closeNode,
  continueGuest,
  findJob,
  healthyJob,
  holdForJob,
  stepTimeoutMs,
  stopBesideJob,
} from '../qmp/block-job.ts';
import { ifRefused } from '../qmp/qmp.ts';
import { insertedDisk } from '../qmp/queries.ts';
import { guestFailed } from '../run-files.ts';
import { filterNodeOf, insertCompletionFilter } from './completion-filter.ts';
import { MirrorScan } from './mirror-scan.ts';

const jobId = 'disk-move';
const what = 'the copy';
/** Above the sets that the command line makes. */
const fdSet = 10_000;

const nodeOf = ({ disk, id }: { disk: string; id: string }): string => `${disk}-m${id}`;

/** QEMU takes 0 for no limit. */
const speedOf = (bytesPerSecond: number | null): number =>
  bytesPerSecond === null ? 0 : Math.max(1, Math.floor(bytesPerSecond));

export class QemuBlockCopy implements BlockCopy {
  readonly #options: GuestAccess;
  readonly #scan: MirrorScan;
  /** The job's limit in bytes per second, as QEMU takes it. */
  #speed = 0;

  constructor(options: GuestAccess) {
    this.#options = options;
    this.#scan = new MirrorScan(options);
  }

  get last(): BlockCopy['last'] {
    return this.#options.record()?.mirror ?? null;
  }

  /** With the defect, only a source that is allocated throughout spares the guest a pause: see `MirrorScan`. */
  get skipsHoles(): boolean {
    return !hasDefect(this.#options.qmp().version, 'mirror-scan');
  }

  async sizeOf(disk: string): Promise<number> {
    return (await insertedDisk(this.#options.qmp(), disk)).sizeBytes;
  }

  async start(
    disk: string,
    id: string,
    target: BlockCopyTarget,
    bytesPerSecond: number | null = null,
  ): Promise<void> {
    this.#speed = speedOf(bytesPerSecond);
    const { qmp, record, save } = this.#options;
    if (record() === null) throw guestFailed('its launch record is lost; reboot it first');
    const { node: source, driver, hasBacking } = await insertedDisk(qmp(), disk);
    const targetSocket = 'path' in target ? null : target.socket;
    const mirror = { disk, id, source, targetSocket, isSettled: false };
    await save({ mirror });
    const node = nodeOf({ disk, id });
    // QEMU copies the zeros of a preallocated image as data.
    const detectsZeros = driver !== 'nbd' && !hasDefect(qmp().version, 'detect-zeroes');
    const thin = detectsZeros ? { 'detect-zeroes': 'unmap' } : {};
    if ('path' in target) {
      const add = (lock?: DiskLock) => this.#addFile(node, target.path, thin, lock);
      const targetLock = await openLocked(this.#options, target, add);
      await save({ mirror: { ...mirror, targetLock } });
    } else {
      const served = await importDisk(record()?.jail, target);
      await qmp().execute('blockdev-add', { ...nbdNode({ ...served, name: node }), ...thin });
    }
    const job = { 'job-id': jobId, 'auto-finalize': false, 'auto-dismiss': false };
    // The job must not end by itself while the guest writes: see the defect `mirror-exit`.
    const errors = { 'on-source-error': 'stop', 'on-target-error': 'stop' };
    // With `write-blocking` the job converges however fast the guest writes.
    const mode = hasDefect(qmp().version, 'mirror-zero') ? 'background' : 'write-blocking';
    const start = async (): Promise<void> => {
      // Without a backing file `top` is all of the disk. Unlike `full`, it does not zero the target first.
      const sync = hasBacking ? 'full' : 'top';
      const copy = { device: source, target: node, sync, 'copy-mode': mode, speed: this.#speed };
      await qmp().execute('blockdev-mirror', { ...job, ...errors, ...copy }, stepTimeoutMs);
    };
    await this.#scan.start({ id: jobId, what, source: { node: source, driver }, start });
  }

  async limit(bytesPerSecond: number | null): Promise<void> {
    const speed = speedOf(bytesPerSecond);
    // Each rise wakes the job for one more step, whatever the limit.
    if (Math.abs(speed - this.#speed) <= this.#speed / 4) return;
    // A job that has failed refuses, and `progress` says why.
    await this.#options
      .qmp()
      .execute('block-job-set-speed', { device: jobId, speed })
      .catch(ifRefused);
    this.#speed = speed;
  }

  async progress(): Promise<BlockCopyProgress> {
    if (!(await this.#scan.poll())) return { copiedBytes: 0, totalBytes: 0, isReady: false };
    const job = await healthyJob(this.#options.qmp(), jobId, what);
    return {
      copiedBytes: Number(job['current-progress']),
      totalBytes: Number(job['total-progress']),
      isReady: job['status'] === 'ready',
    };
  }

  async hold(): Promise<void> {
    const { qmp, clock } = this.#options;
    const status = async () => (await healthyJob(qmp(), jobId, what))['status'];
    this.#scan.assertSound();
    await this.#prepareStop();
    await holdForJob(qmp, clock, { id: jobId, what });
    await awaitStep(clock, what, async () => (await status()) === 'ready');
    await qmp().execute('job-complete', { id: jobId });
    // The job gets there only when nothing is left to copy and the target is flushed.
    await awaitStep(clock, what, async () => (await status()) === 'pending');
  }

  async settle(side: 'source' | 'target'): Promise<void> {
    const { qmp, record, save, clock } = this.#options;
    const last = record()?.mirror;
    if (last === undefined || last.isSettled) return;
    const target = nodeOf(last);
    await awaitStep(clock, what, () => this.#endJob(side, target));
    const [kept, dropped] = side === 'target' ? [target, last.source] : [last.source, target];
    if ((await insertedDisk(qmp(), last.disk)).node !== kept) {
      throw new HoldfastError('conflict', `QEMU does not use the ${side} of the move`);
    }
    await continueGuest(qmp());
    await closeNode(qmp(), dropped);
    await closeNode(qmp(), filterNodeOf(dropped));
    const locks = record()?.diskLocks;
    // The holder closes the dropped file too.
    if ((locks?.[last.disk] ?? last.targetLock) !== undefined) await this.#options.holdImages();
    await save({
      mirror: { ...last, isSettled: true },
      ...(locks && side === 'target' && { diskLocks: withLock(locks, last.disk, last.targetLock) }),
    });
  }

  async reconnect(exports: readonly ServedDisk[]): Promise<void> {
    for (const one of exports) await importDisk(this.#options.record()?.jail, one);
  }

  /** Takes the job one step further; true when it is gone. */
  async #endJob(side: 'source' | 'target', target: string): Promise<boolean> {
    const qmp = this.#options.qmp();
    const job = await findJob(qmp, jobId);
    if (job === undefined) return true;
    if (job['status'] === 'concluded') await qmp.execute('job-dismiss', { id: jobId });
    else if (side === 'target') await qmp.execute('job-finalize', { id: jobId }, stepTimeoutMs);
    else {
      // Fails the requests that wait for an NBD target, or the job would wait for them.
      const instances = [{ type: 'block-node', 'node-name': target }];
      await qmp.execute('yank', { instances }).catch(ifRefused);
      if (await this.#isTargetThere()) {
        await this.#prepareStop().catch(ifRefused);
        await stopBesideJob(this.#options.qmp, this.#options.clock, { id: jobId, what });
      }
      await qmp.execute('job-cancel', { id: jobId }, stepTimeoutMs).catch(ifRefused);
    }
    return false;
  }

  async #prepareStop(): Promise<void> {
    const last = this.#options.record()?.mirror;
    if (last?.targetSocket === null)
      await insertCompletionFilter(this.#options.qmp(), last.disk, nodeOf(last));
  }

  /** If the target's server is gone, the guest's writes wait for a new connection, which `yank` does not end. Stopping the
   * guest would wait for them too. Only the cancellation ends them. */
  async #isTargetThere(): Promise<boolean> {
    const socket = this.#options.record()?.mirror?.targetSocket;
    return socket === null || (socket !== undefined && (await answers(socket)));
  }

  /** A jailed guest can open no file, so it gets a descriptor, through the monitor that is usually free. */
  async #addFile(name: string, path: string, options: object, lock?: DiskLock): Promise<void> {
    const { qmp, guardPath, files } = this.#options;
    const removeSet = () => qmp().execute('remove-fd', { 'fdset-id': fdSet }).catch(ifRefused);
    await removeSet();
    await runTool(guardPath, ['--pass-file', files.screenSocket, String(fdSet), path]);
    const node = pathNode(
      { name, path: `/dev/fdset/${fdSet}`, format: 'raw' },
      'file',
      qmp().version,
      lock,
    );
    const file = { ...node.file, 'node-name': fileNodeName(name) };
    await qmp().execute('blockdev-add', { ...node, file, ...options }, stepTimeoutMs);
    await removeSet(); // the node has a duplicate
  }
}
