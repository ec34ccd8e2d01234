// Signed requests to one bucket, repeated with exponential back-off while a failure may pass. Credentials come from the
// repository's settings alone, and no request goes anywhere but to its endpoint, or to the bucket's name below that.
//
// Not with `@aws-sdk/client-s3`: a guest reads its disk through this client during a live restore, and the SDK takes 4.6
// instead of 2.7 ms of CPU time for 1 MiB from MinIO. It would also add 100 ms and 26 MiB to each worker that starts.

import { createHash } from 'node:crypto';
import { stringify } from 'node:querystring';
import type { Element } from '@xmldom/xmldom';
import aws4 from 'aws4';
import type { S3Settings } from '../../../model/backup/backup.ts';
import type { HoldfastError } from '../../../model/errors.ts';
import type { HttpClient, HttpReply } from '../../../platform/http/client.ts';
import { Retries } from '../../../platform/http/retries.ts';
import type { Job } from '../job.ts';
import type { Urgency } from '../store/store.ts';
import type { Throttle } from '../store/throttle.ts';
import { isPermanent, isTransient, notS3, refusal, unreachable } from './failures.ts';
import { ServerClock } from './server-clock.ts';
import { transportTo } from './transport.ts';
import { parseXml } from './xml.ts';

/** Work outlasts a restart of the server. Only before the server has answered do `trial` and `question` give up sooner. */
const timeouts = {
  trial: { silenceMs: 15_000, retryForMs: 2000 },
  question: { silenceMs: 15_000, retryForMs: 20_000 },
  working: { silenceMs: 30_000, retryForMs: 120_000 },
  cleaning: { silenceMs: 10_000, retryForMs: 1000 },
  closed: { silenceMs: 1, retryForMs: 0 },
};
const maxXmlBytes = 8 * 2 ** 20;

export interface Request {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** Absent: the bucket itself. */
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
  /** Of the reply, if it is not XML. */
  readonly maxBytes?: number;
  /** The reply is put there if it fits. */
  readonly scratch?: Buffer | undefined;
  /** The server may send the status 200 first, and then an error. */
  readonly mayFailLate?: boolean;
}

export class S3Client {
  readonly bucket: string;
  readonly #settings: S3Settings;
  readonly #job: Job;
  readonly #throttle: Throttle;
  readonly #transport: HttpClient;
  #phase: keyof typeof timeouts = 'working';
  #clock = new ServerClock();

  constructor(
    settings: S3Settings,
    bucket: string,
    job: Job,
    throttle: Throttle,
    transport?: HttpClient,
  ) {
    this.bucket = bucket;
    this.#settings = settings;
    this.#job = job;
    this.#throttle = throttle;
    this.#transport = transport ?? transportTo(settings, bucket);
    if (transport === undefined)
      job.signal.addEventListener('abort', () => this.#transport.disconnect());
  }

  /** For before the first request. */
  beginAs(urgency: Urgency): void {
    this.#phase = urgency;
  }

  /** The server's time. It dates the objects and ends their locks. */
  nowMs(): number {
    return this.#clock.nowMs();
  }

  /** Throws unless the status is a success or `expected`. */
  async send(request: Request, ...expected: readonly number[]): Promise<HttpReply> {
    // A request has its own time limits, so the worker counts as alive meanwhile.
    const pulse = setInterval(() => void this.#job.step().catch(() => undefined), 1000);
    const response = await this.#retrying(request)
      .then((first) => (this.#clock.correctBy(first) ? this.#retrying(request) : first))
      .finally(() => clearInterval(pulse));
    if (response.status >= 300 && !expected.includes(response.status))
      throw this.refusal(request, response);
    if (this.#phase === 'trial') this.#phase = 'working';
    this.#clock.noteAccepted(response);
    return response;
  }

  xml(response: HttpReply, root: RegExp): Element {
    const element = parseXml(response.body, root);
    if (element === null) throw notS3(this.#settings.endpoint, response);
    return element;
  }

  refusal({ method, key = '/', query = {} }: Request, response: HttpReply): HoldfastError {
    const resource = Object.keys(query).find((name) => query[name] === '');
    const what = `${method} ${key}${resource === undefined ? '' : `?${resource}`}`;
    return refusal(this.#settings, this.bucket, what, response);
  }

  /** The requests of `work` give up soon, and are sent even if the job was cancelled. A failure is ignored. */
  async cleanUp(work: () => Promise<void>): Promise<void> {
    this.#phase = 'cleaning';
    await work().catch(() => undefined);
    this.#phase = 'working';
  }

  /** A client on the same connections, all of whose requests are like those of `cleanUp`. */
  briefly(): S3Client {
    const client = new S3Client(
      this.#settings,
      this.bucket,
      this.#job,
      this.#throttle,
      this.#transport,
    );
    client.#phase = 'cleaning';
    client.#clock = this.#clock;
    return client;
  }

  close(): void {
    this.#phase = 'closed';
    this.#transport.disconnect();
  }

  async #retrying(request: Request): Promise<HttpReply> {
    for (const retries = new Retries(); ;) {
      this.#assertWanted();
      const outcome = await this.#exchange(request).catch((error: Error) => error);
      if ('status' in outcome) {
        if (this.#phase === 'question') this.#phase = 'working';
        if (!isTransient(outcome, request.mayFailLate)) return outcome;
      }
      this.#assertWanted();
      const isSilent =
        this.#phase !== 'working' && 'code' in outcome && outcome.code === 'ETIMEDOUT';
      const isFinal = isSilent || (outcome instanceof Error && isPermanent(outcome));
      if (!isFinal && (await retries.pause(timeouts[this.#phase].retryForMs))) continue;
      if ('status' in outcome) return outcome;
      throw unreachable(this.#transport.url.origin, outcome);
    }
  }

  #assertWanted(): void {
    if (this.#phase === 'closed') throw new Error('The repository was closed');
    if (this.#phase !== 'cleaning') this.#job.signal.throwIfAborted();
  }

  async #exchange(request: Request): Promise<HttpReply> {
    const { method, key, query, body = Buffer.alloc(0), maxBytes = 0 } = request;
    const { region, accessKeyId, secretAccessKey, sessionToken, virtualHost } = this.#settings;
    const { host } = this.#transport.url;
    const names = [...(virtualHost ? [] : [this.bucket]), ...(key?.split('/') ?? [])];
    const resource = names.map(encodeURIComponent).join('/');
    const path = `/${resource}?${stringify(query)}`.replace(/\?$/, '');
    const headers: Record<string, string> = { ...request.headers };
    headers['X-Amz-Date'] = this.#clock.signingDate();
    if (request.body !== undefined) {
      // Object Lock demands this digest. It is signed and the server checks it, so the data is not hashed twice.
      headers['Content-MD5'] = createHash('md5').update(body).digest('base64');
      headers['Content-Length'] = String(body.length);
      headers['X-Amz-Content-Sha256'] = 'UNSIGNED-PAYLOAD';
    }
    const signed = aws4.sign(
      { service: 's3', region, host, method, path, headers },
      { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
    );
    const sent = {
      method,
      path: signed.path,
      headers: signed.headers,
      body,
      silenceMs: timeouts[this.#phase].silenceMs,
      throttle: this.#phase === 'cleaning' ? async () => {} : this.#throttle,
    };
    return this.#transport.exchange(sent, Math.max(maxBytes, maxXmlBytes), request.scratch);
  }
}
