// A simulated virt-v2v. It spoils the first block of each disk, and repairs it just before it succeeds. So a guest that
// starts from a half-converted disk finds wrong data, and the checkers need to know nothing of conversions.

import type { HoldfastError } from '../../../model/errors.ts';
import { pause, unlessObstacle } from '../../../ports/clock.ts';
import type {
  ConverterJob,
  ConverterOutcome,
  GuestConverter,
} from '../../../ports/guest-converter.ts';
import { blockBytes } from '../guest/disk-truth.ts';
import type { Process } from '../process.ts';
import type { LocalStreams } from '../streams.ts';
import { type Connection, connectOnce } from './connection.ts';

const pollMs = 100;

export class VirtualConverter {
  /** What the host lacks. */
  lack: HoldfastError | null = null;
  outcome: ConverterOutcome | HoldfastError = { virtioDisks: true, virtioCards: true, notes: [] };
  durationMs = 1000;
  /** Those of the latest job. */
  addresses: ConverterJob['addresses'] = [];

  port(streams: LocalStreams, daemon: Process): GuestConverter {
    const work = async ({ disks, addresses, onStep }: ConverterJob, open: Connection[]) => {
      this.addresses = addresses;
      const repairs: (() => Promise<unknown>)[] = [];
      for (const { name, socket } of disks) {
        const disk = await connectOnce(streams, socket, name, daemon);
        open.push(disk);
        const block = Uint8Array.from(await disk.read(0, blockBytes));
        await disk.write(0, new Uint8Array(blockBytes).fill(0xc0));
        await disk.flush();
        repairs.push(() => disk.write(0, block));
      }
      onStep('Converting the guest to run on KVM');
      await pause(daemon, this.durationMs);
      const { outcome } = this;
      if (outcome instanceof Error) throw outcome;
      for (const repair of repairs) await repair();
      return outcome;
    };
    return {
      assertReady: async () => {
        if (this.lack !== null) throw this.lack;
      },
      convert(job) {
        const open: Connection[] = [];
        return unlessObstacle(daemon, pollMs, work(job, open), job.obstacle).finally(() => {
          for (const disk of open) disk.close();
        });
      },
    };
  }
}
