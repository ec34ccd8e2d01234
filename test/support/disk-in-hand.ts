// A promise-based fixture for one mirrored disk. Its replicas are on the first hosts of a `DiskWorld`, and any host can
// open it.

import type { HostId } from '../../src/model/ids.ts';
import { limits } from '../../src/model/limits.ts';
import { DiskError } from '../../src/ports/disk.ts';
import type { OpenDisk } from '../../src/storage/disk/open-disk.ts';
import { DiskWorld, type Session } from './disk-world.ts';

type WorldOptions = ConstructorParameters<typeof DiskWorld>[0];

export class DiskInHand {
  readonly world: DiskWorld;

  private constructor(world: DiskWorld) {
    this.world = world;
  }

  /** `by`: the number of the host that opens it. */
  static async open(options: Partial<WorldOptions> = {}, by = 3): Promise<DiskInHand> {
    const world = new DiskWorld({ seed: 1, ...options });
    await world.start();
    const disk = new DiskInHand(world);
    world.open(disk.host(by));
    await world.clock.run(400);
    return disk;
  }

  host(number: number): HostId {
    return this.world.hosts[number - 1] as HostId;
  }

  get session(): Session {
    return this.world.session as Session;
  }

  /** Null while the disk is being opened. */
  get opened(): OpenDisk | null {
    return this.session.disk;
  }

  write(value: number, at = 0, { length = 512, fua = false } = {}): Promise<unknown> {
    const bytes = new Uint8Array(length).fill(value);
    return new Promise((resolve) => this.opened?.write(at, bytes, fua, resolve));
  }

  flush(): Promise<unknown> {
    return new Promise((resolve) => this.opened?.flush(resolve));
  }

  /** Resolves with the first byte there, or with the code of the error. */
  read(at = 0): Promise<unknown> {
    return new Promise((resolve) =>
      this.opened?.read(at, 512, (error, bytes) => resolve(error?.code ?? bytes[0])),
    );
  }

  /** Writes, then flushes, and lets the time pass that both take. */
  async writeAndFlush(...write: Parameters<DiskInHand['write']>): Promise<void> {
    await this.wait(this.write(...write));
    await this.wait(this.flush());
  }

  wait<T>(promise: Promise<T>, limitMs = 20_000): Promise<T> {
    return this.world.clock.wait(promise, limitMs);
  }

  run(ms: number): Promise<void> {
    return this.world.clock.run(ms);
  }

  /** Makes these blocks of components unreadable on a host's device, which takes `takesMs` to report that. The returned
   * function ends this. */
  unreadable(host: HostId, blocks: readonly number[], takesMs: number | null = null): () => void {
    const device = this.world.disk(host);
    const { fault, latencyMs } = device;
    type Operation = Parameters<typeof latencyMs>[0];
    const isIt = ({ kind, file, offset, bytes }: Operation) =>
      kind === 'read' &&
      file.endsWith('.data') &&
      blocks.some((at) => offset < at + limits.blockBytes && offset + bytes > at);
    device.fault = (one) => (isIt(one) ? new DiskError('failed', 'injected') : null);
    device.latencyMs = (one) => (takesMs !== null && isIt(one) ? takesMs : latencyMs(one));
    return () => void Object.assign(device, { fault, latencyMs });
  }

  get hasLostWrites(): boolean {
    return this.world.trace.some((line) => line.includes('writes lost'));
  }
}
