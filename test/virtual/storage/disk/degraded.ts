// A disk with a partial replica. Host 1 has its base, host 2 the last whole replica, host 3 the partial one, and host 4 writes.

import { componentId, storeId } from '../../../../src/model/ids.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { addPartial } from '../../../support/partial-replicas.ts';

export const KiB = 1024;
export const MiB = 1024 * KiB;
export const block = { length: 4 * KiB };
export const [base, last, spare, writer] = [1, 2, 3, 4];

export class Degraded {
  readonly disk: DiskInHand;

  private constructor(disk: DiskInHand) {
    this.disk = disk;
  }

  /** A healthy disk whose first 4 MiB hold ones. */
  static async healthy(sizeBytes = 8 * MiB, copies = 2): Promise<Degraded> {
    const disk = await DiskInHand.open({ hosts: 4, copies, sizeBytes, stripeBytes: MiB }, writer);
    await disk.writeAndFlush(1, 0, { length: 4 * MiB });
    await disk.run(500);
    return new Degraded(disk);
  }

  /** The base has missed twos at offset 0, and the partial replica is complete. */
  static async covered(): Promise<Degraded> {
    const it = await Degraded.healthy();
    it.crash(base);
    await it.disk.writeAndFlush(2, 0, block);
    await it.cover();
    return it;
  }

  get world() {
    return this.disk.world;
  }

  get partial() {
    return this.world.record.partials?.[0];
  }

  async cover(host = spare): Promise<void> {
    const { world, disk } = this;
    await disk.wait(addPartial(world, disk.host(host), disk.host(base)));
    await world.clock.until(() => this.partial?.isComplete === true);
    await disk.run(1000);
  }

  crash(host: number, power = true): void {
    this.world.crash(this.disk.host(host), power);
  }

  async start(host: number): Promise<void> {
    this.world.startHost(this.disk.host(host));
    await this.disk.run(100);
  }

  /** Resolves to whether the disk has opened. */
  async open(guestRuns = false): Promise<boolean> {
    const { world, disk } = this;
    world.open(disk.host(writer), false, guestRuns);
    await world.clock.until(() => world.session === null || world.session.disk !== null);
    return world.session !== null;
  }

  /** The last whole replica dies with the writer, and the base returns. */
  async failOver(): Promise<boolean> {
    this.world.endSession();
    this.crash(last);
    await this.start(base);
    return this.open();
  }

  /** The writer dies with a write that has reached only this host. */
  async dieWriting(only: number, value: number, at: number): Promise<void> {
    const { world, disk } = this;
    const others = [base, last, spare].filter((host) => host !== only).map((n) => disk.host(n));
    for (const host of others) world.network.cutBothWays(disk.host(writer), host);
    void disk.write(value, at, { ...block, fua: true });
    await disk.run(20);
    this.crash(writer);
    for (const host of others) world.network.healBothWays(disk.host(writer), host);
    await this.start(writer);
    await disk.run(300);
  }

  read(...offsets: number[]): Promise<unknown[]> {
    return this.disk.wait(Promise.all(offsets.map((at) => this.disk.read(at))));
  }

  bytes(at: number, length: number): Promise<number[]> {
    return this.disk.wait(
      new Promise((done) => this.disk.opened?.read(at, length, (_, bytes) => done([...bytes]))),
    );
  }

  zero(at: number, length: number): Promise<unknown> {
    const how = { unmap: true, fua: false };
    return new Promise((done) => this.disk.opened?.zero(at, length, how, done));
  }

  has(event: string): boolean {
    return this.world.trace.some((line) => line.includes(event));
  }

  /** Flips a bit in the data of the host's component. */
  rot(host: number, at: number): void {
    const device = this.world.disk(this.disk.host(host));
    this.world.isDamaged = true;
    device.damage([...device.files.keys()].find((file) => file.endsWith('.data')) as string, at);
  }

  /** Makes an empty component on the host, which is to get all data. */
  async create(host: number, id: string) {
    const { world, disk } = this;
    const { sizeBytes } = world.record;
    const request = { component: id, object: 'disk', sizeBytes, mustCopyAll: true, format: 2 };
    const { peer } = world.running.get(disk.host(writer));
    await peer.ask(disk.host(host), 'component.create', request, 1000);
    return {
      id: componentId(id),
      host: disk.host(host),
      store: storeId(disk.host(host)),
      sizeBytes,
    };
  }

  baseFor(host: number): Promise<unknown> {
    const all = this.world.record.blueprint.mirrors.flatMap(({ stripes }) => stripes);
    const ids = all.filter((one) => one.host === this.disk.host(host)).map(({ id }) => id);
    return this.disk.wait(this.disk.opened?.baseForPartial(0, ids) as Promise<unknown>);
  }

  /** Makes the host's device take so long for writes of data. */
  slowWrites(host: number, ms: number): void {
    this.world.disk(this.disk.host(host)).latencyMs = ({ kind, file }) =>
      kind === 'write' && file.endsWith('.data') ? ms : 0.1;
  }
}
