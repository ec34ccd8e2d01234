// A client that keeps writing to scattered places of a served disk, and knows what the whole disk must hold.

import { randomBytes, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { NbdClient } from '../../suites/crash/nbd-client.ts';
import type { DiskServices, Service } from './disk-service.ts';
import { until } from './real-cluster.ts';

const blockBytes = 4096;
const readBytes = 2 ** 20;

export class DiskWriter {
  readonly #services: DiskServices;
  readonly #expected: Buffer;
  readonly #pauseMs: number;
  #session: { service: Service; client: NbdClient; writing: Promise<void> } | null = null;
  #isWanted = false;
  #requests = 0;
  #failure: Error | null = null;

  /** For the blank disk `disk0` of a VM. It pauses between two requests, because other tests want the machine too. */
  constructor(services: DiskServices, sizeBytes: number, pauseMs = 10) {
    this.#pauseMs = pauseMs;
    this.#services = services;
    this.#expected = Buffer.alloc(sizeBytes);
  }

  /** Makes that host the disk's writer, compares the whole disk there, and goes on writing. */
  async moveTo(host: string): Promise<void> {
    await this.stop();
    const service = await this.#services.serve(host);
    const client = await NbdClient.open(service.socket, 'disk0');
    for (let at = 0; at < this.#expected.length; at += readBytes) {
      const found = await client.read(at, readBytes);
      if (!found.equals(this.#expected.subarray(at, at + readBytes)))
        throw new Error(`${host} reads wrong data in the MiB at offset ${at}`);
    }
    this.#isWanted = true;
    const writing = this.#write(client).catch((error: unknown) => {
      this.#failure = new Error('a request has failed', { cause: error });
    });
    this.#session = { service, client, writing };
    await this.untilItWrites();
  }

  /** Waits for some more writes and a flush. Throws if any request has failed. */
  async untilItWrites(): Promise<void> {
    const enough = this.#requests + 16;
    await until('the client writes', () => this.#failure !== null || this.#requests >= enough);
    if (this.#failure !== null) throw this.#failure;
  }

  async stop(): Promise<void> {
    const session = this.#session;
    this.#session = null;
    this.#isWanted = false;
    await session?.writing;
    session?.client.close();
    await session?.service.end('SIGTERM');
    if (this.#failure !== null) throw this.#failure;
  }

  async #write(client: NbdClient): Promise<void> {
    while (this.#isWanted) {
      const length = randomInt(1, 5) * blockBytes;
      const offset = randomInt((this.#expected.length - length) / blockBytes + 1) * blockBytes;
      const isTrim = this.#requests % 5 === 0;
      const data = isTrim ? Buffer.alloc(length) : randomBytes(length);
      await (isTrim ? client.zero(offset, length, 'trim') : client.write(offset, data, false));
      data.copy(this.#expected, offset);
      if (this.#requests % 8 === 0) await client.flush();
      this.#requests += 1;
      await sleep(this.#pauseMs);
    }
    await client.flush();
  }
}
