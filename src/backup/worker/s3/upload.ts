// Writes one object. A pack is a single PUT. The map of a large disk is a multipart upload, so that memory stays bounded.

import type { Output } from '../store/store.ts';
import type { Bucket, StoredObject, Version } from './bucket.ts';
import type { Request } from './client.ts';
import { textOf } from './xml.ts';

export const fullPackBytes = 16 * 2 ** 20;
/** A pack is closed only after a whole run of chunks. */
const partBytes = fullPackBytes + 2 * 2 ** 20;

export class Upload implements Output {
  /** The object's ETag, once it is finished. */
  tag = '';
  readonly #bucket: Bucket;
  readonly #backup: string;
  readonly #file: string;
  readonly #spare: Buffer[];
  readonly #buffer: Buffer;
  readonly #parts: string[] = [];
  #bytes = 0;
  #uploadId: string | null = null;

  /** It takes its buffer from `spare`, and returns it there. */
  constructor(bucket: Bucket, backup: string, file: string, spare: Buffer[]) {
    this.#bucket = bucket;
    this.#backup = backup;
    this.#file = file;
    this.#spare = spare;
    this.#buffer = spare.pop() ?? Buffer.allocUnsafe(partBytes);
  }

  async append(data: Buffer): Promise<void> {
    for (let at = 0; at < data.length;) {
      if (this.#bytes === partBytes) await this.#sendPart();
      const count = data.copy(this.#buffer, this.#bytes, at);
      at += count;
      this.#bytes += count;
    }
  }

  async finish(): Promise<void> {
    const written = await (this.#uploadId === null
      ? this.#bucket.put(this.#file, this.#buffer.subarray(0, this.#bytes))
      : this.#complete(this.#uploadId));
    this.tag = written.tag;
    this.#spare.push(this.#buffer);
  }

  async #begin(): Promise<string> {
    const { client } = this.#bucket;
    const response = await client.send(this.#request('POST', { uploads: '' }, Buffer.alloc(0)));
    const uploadId = textOf(client.xml(response, /^InitiateMultipartUpload/), 'UploadId');
    // Not every server can list uploads by prefix, so this tells a prune what to abort.
    await this.#bucket.put(`incoming/${this.#backup}/uploads/${this.#file}`, Buffer.from(uploadId));
    return uploadId;
  }

  async #sendPart(): Promise<void> {
    const uploadId = (this.#uploadId ??= await this.#begin());
    const partNumber = String(this.#parts.length + 1);
    const request = this.#request(
      'PUT',
      { partNumber, uploadId },
      this.#buffer.subarray(0, this.#bytes),
    );
    const { etag } = (await this.#bucket.client.send(request)).headers;
    this.#parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${etag}</ETag></Part>`);
    this.#bytes = 0;
  }

  async #complete(uploadId: string): Promise<Version> {
    const { client } = this.#bucket;
    await this.#sendPart();
    const body = Buffer.from(
      `<CompleteMultipartUpload>${this.#parts.join('')}</CompleteMultipartUpload>`,
    );
    const request = { ...this.#request('POST', { uploadId }, body), mayFailLate: true };
    // The status does not tell: a failure may come with 200, and a repeated request gets 404 after a success.
    const response = await client.send(request, 404);
    const written = (await this.#bucket.find(this.#file))?.current;
    if (!written) throw client.refusal(request, response);
    return written;
  }

  #request(method: Request['method'], query: Record<string, string>, body: Buffer): Request {
    return { method, key: this.#bucket.keyOf(this.#file), query, body };
  }
}

/** Removes a file of `incoming`. If it records a multipart upload, that is aborted first. */
export async function removeIncoming(bucket: Bucket, object: StoredObject): Promise<void> {
  const file = /^incoming\/[^/]+\/uploads\/(.+)$/.exec(object.file)?.[1];
  if (file !== undefined && object.current !== null) {
    const uploadId = (await bucket.get(object.current, 0, 4096))?.toString();
    if (uploadId)
      await bucket.client.send(
        { method: 'DELETE', key: bucket.keyOf(file), query: { uploadId } },
        400,
        404,
      );
  }
  await bucket.remove(object);
}
