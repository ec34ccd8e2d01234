// Copies a disk of a running guest with QEMU's blockdev-mirror. The job is finalised by hand, so it switches to the
// target only in `settle`. The launch record names the block copy before QEMU is told, for a later daemon.

import { HoldfastError } from '../../model/errors.ts';
import { pause } from '../../ports/clock.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type {
  BlockCopy,
  BlockCopyProgress,
  BlockCopyTarget,
} from '../../ports/hypervisor/block-copy.ts';
import { deviceId } from '../devices/disk-buses.ts';
import { nbdNode, pathNode } from '../devices/disks.ts';
import type { GuestAccess } from '../guest/access.ts';
import { importDisk } from '../jail/sockets.ts';
import { ifRefused, type QmpObject, textOf } from '../qmp/qmp.ts';
import { blockNodes } from '../qmp/queries.ts';
import { guestFailed } from '../run-files.ts';
import { runTool } from '../tool.ts';

type QemuBlockCopyOptions = Pick<
  GuestAccess,
  'files' | 'guardPath' | 'clock' | 'qmp' | 'record' | 'save'
>;

const jobId = 'disk-move';
const pollMs = 5;
/** For the commands that flush a disk, and for the job to reach its next state. */
const stepTimeoutMs = 20_000;
/** Above the sets that the command line makes. */
const fdSet = 10_000;

const nodeOf = ({ disk, id }: { disk: string; id: string }): string => `${disk}-m${id}`;

export class QemuBlockCopy implements BlockCopy {
  readonly #options: QemuBlockCopyOptions;

  constructor(options: QemuBlockCopyOptions) {
    this.#options = options;
  }

  get last(): BlockCopy['last'] {
    return this.#options.record()?.mirror ?? null;
  }

  async sizeOf(disk: string): Promise<number> {
    return Number(((await this.#inserted(disk))['image'] as QmpObject)['virtual-size']);
  }

  async start(disk: string, id: string, target: BlockCopyTarget): Promise<void> {
    const { qmp, record, save } = this.#options;
    if (record() === null) throw guestFailed('its launch record is lost; reboot it first');
    const source = await this.#nodeInUse(disk);
    await save({ mirror: { disk, id, source, isSettled: false } });
    const node = nodeOf({ disk, id });
    if ('path' in target) await this.#addFile(node, target.path);
    else
      await qmp().execute('blockdev-add', nbdNode({ ...(await this.#seen(target)), name: node }));
    const job = { 'job-id': jobId, 'auto-finalize': false, 'auto-dismiss': false };
    // With `write-blocking` the job converges however fast the guest writes.
    const copy = { device: source, target: node, sync: 'full', 'copy-mode': 'write-blocking' };
    await qmp().execute('blockdev-mirror', { ...job, ...copy }, stepTimeoutMs);
  }

  async progress(): Promise<BlockCopyProgress> {
    const job = await this.#healthyJob();
    return {
      copiedBytes: Number(job['current-progress']),
      totalBytes: Number(job['total-progress']),
      isReady: job['status'] === 'ready',
    };
  }

  async hold(): Promise<void> {
    const { qmp } = this.#options;
    await qmp().execute('stop', {}, stepTimeoutMs);
    await this.#until(async () => (await this.#healthyJob())['status'] === 'ready');
    await qmp().execute('job-complete', { id: jobId });
    // The job gets there only when nothing is left to copy and the target is flushed.
    await this.#until(async () => (await this.#healthyJob())['status'] === 'pending');
  }

  async settle(side: 'source' | 'target'): Promise<void> {
    const { qmp, record, save } = this.#options;
    const last = record()?.mirror;
    if (last === undefined || last.isSettled) return;
    const target = nodeOf(last);
    await this.#until(() => this.#endJob(side, target));
    const [kept, dropped] = side === 'target' ? [target, last.source] : [last.source, target];
    if ((await this.#nodeInUse(last.disk)) !== kept) {
      throw new HoldfastError('conflict', `QEMU does not use the ${side} of the move`);
    }
    const { status } = (await qmp().execute('query-status')) as QmpObject;
    // A reset turns `paused` into `prelaunch`.
    if (status === 'paused' || status === 'prelaunch') await qmp().execute('cont');
    if ((await blockNodes(qmp())).has(dropped)) {
      await qmp().execute('blockdev-del', { 'node-name': dropped }, stepTimeoutMs).catch(ifRefused);
    }
    await save({ mirror: { ...last, isSettled: true } });
  }

  async reconnect(exports: readonly ServedDisk[]): Promise<void> {
    for (const one of exports) await this.#seen(one);
  }

  /** Takes the job one step further; true when it is gone. */
  async #endJob(side: 'source' | 'target', target: string): Promise<boolean> {
    const qmp = this.#options.qmp();
    const job = await this.#job();
    if (job === undefined) return true;
    if (job['status'] === 'concluded') await qmp.execute('job-dismiss', { id: jobId });
    else if (side === 'target') await qmp.execute('job-finalize', { id: jobId }, stepTimeoutMs);
    else {
      // Fails the requests that wait for an NBD target, or the job would wait for them.
      const instances = [{ type: 'block-node', 'node-name': target }];
      await qmp.execute('yank', { instances }).catch(ifRefused);
      await qmp.execute('job-cancel', { id: jobId }, stepTimeoutMs).catch(ifRefused);
    }
    return false;
  }

  /** A jailed guest can open no file, so it gets a descriptor, through the monitor that is usually free. */
  async #addFile(name: string, path: string): Promise<void> {
    const { qmp, guardPath, files } = this.#options;
    const removeSet = () => qmp().execute('remove-fd', { 'fdset-id': fdSet }).catch(ifRefused);
    await removeSet();
    await runTool(guardPath, ['--pass-file', files.screenSocket, String(fdSet), path]);
    const node = pathNode({ name, path: `/dev/fdset/${fdSet}`, format: 'raw' }, 'file');
    await qmp().execute('blockdev-add', { ...node }, stepTimeoutMs);
    await removeSet(); // the node has a duplicate
  }

  async #seen(served: ServedDisk): Promise<ServedDisk> {
    const jail = this.#options.record()?.jail;
    return jail === undefined ? served : importDisk(jail, served);
  }

  async #inserted(disk: string): Promise<QmpObject> {
    const devices = (await this.#options.qmp().execute('query-block')) as readonly QmpObject[];
    const device = devices.find(({ qdev }) => textOf(qdev, '').split('/').includes(deviceId(disk)));
    if (device?.['inserted'] === undefined) throw guestFailed(`the guest does not have ${disk}`);
    return device['inserted'] as QmpObject;
  }

  async #nodeInUse(disk: string): Promise<string> {
    return textOf((await this.#inserted(disk))['node-name'], '');
  }

  async #job(): Promise<QmpObject | undefined> {
    const jobs = (await this.#options.qmp().execute('query-jobs')) as readonly QmpObject[];
    return jobs.find(({ id }) => id === jobId);
  }

  async #healthyJob(): Promise<QmpObject> {
    const job = await this.#job();
    if (job !== undefined && job['error'] === undefined && job['status'] !== 'concluded')
      return job;
    throw guestFailed(`the copy has failed: ${textOf(job?.['error'], 'QEMU has ended it')}`);
  }

  async #until(isDone: () => Promise<boolean>): Promise<void> {
    const { clock } = this.#options;
    const giveUpAtMs = clock.now() + stepTimeoutMs;
    while (!(await isDone())) {
      if (clock.now() > giveUpAtMs) throw new HoldfastError('timeout', 'the copy does not end');
      await pause(clock, pollMs);
    }
  }
}
