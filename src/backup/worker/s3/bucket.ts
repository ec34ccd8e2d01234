// The objects under a repository's prefix, with their versions and locks. A bucket without versioning is treated as one
// in which each object has a single version.

import type { Element } from '@xmldom/xmldom';
import { advise, option } from '../../../model/facts/action.ts';
import { unusable } from '../store/store.ts';
import type { Request, S3Client } from './client.ts';
import { codeOf } from './failures.ts';
import { childrenOf, textOf } from './xml.ts';

/** With a null id it is the current version. */
export interface VersionName {
  readonly file: string;
  readonly id: string | null;
}

export interface Version extends VersionName {
  readonly sizeBytes: number;
  readonly writtenAtMs: number;
  /** Its ETag, which changes with its content. */
  readonly tag: string;
}

export interface StoredObject {
  readonly file: string;
  /** Oldest first. So for a file that is written once, the first is nearly always the genuine one. */
  readonly versions: Version[];
  readonly deleteMarkers: Version[];
  /** Null if a delete marker hides it. */
  current: Version | null;
}

/** The statuses with which servers refuse to delete a locked version, or to shorten its lock. */
const refusedByLock = [400, 403, 405, 409];
const notImplemented = 501;
const maxLockSkewHours = 24;

const unquoted = (etag: string): string => etag.replace(/^W\/|"/g, '');

export class Bucket {
  readonly client: S3Client;
  readonly isVersioned: boolean;
  readonly #prefix: string;

  /** `prefix` is empty, or ends with a slash. */
  static async open(client: S3Client, prefix: string): Promise<Bucket> {
    const response = await client.send(
      { method: 'GET', query: { versioning: '' } },
      notImplemented,
    );
    const found = response.status === notImplemented ? null : client.xml(response, /Versioning/);
    return new Bucket(client, prefix, textOf(found, 'Status') !== '');
  }

  private constructor(client: S3Client, prefix: string, isVersioned: boolean) {
    this.client = client;
    this.isVersioned = isVersioned;
    this.#prefix = prefix;
  }

  /** The same bucket, for requests that give up soon. */
  briefly(): Bucket {
    return new Bucket(this.client.briefly(), this.#prefix, this.isVersioned);
  }

  keyOf(file: string): string {
    return this.#prefix + file;
  }

  /** The server's time, from which a backup's lock counts. Nobody can shorten a lock that a wrong date has made too long. */
  lockStartMs(): number {
    const nowMs = this.client.nowMs();
    const aheadHours = Math.round((Date.now() - nowMs) / 3_600_000);
    if (Math.abs(aheadHours) <= maxLockSkewHours) return nowMs;
    const how = `${Math.abs(aheadHours)} hours ${aheadHours > 0 ? 'ahead of' : 'behind'}`;
    const text = `No backup can be locked, because this host's clock is ${how} that of the S3 server`;
    throw unusable(text, 'Set both clocks, with NTP.');
  }

  async assertLockable(): Promise<void> {
    this.lockStartMs();
    const response = await this.client.send(
      { method: 'GET', query: { 'object-lock': '' } },
      404,
      notImplemented,
    );
    const found = response.status === 200 ? this.client.xml(response, /ObjectLock/) : null;
    // Such a lock can be bypassed, and servers refuse to turn it into one that cannot.
    if (textOf(found, 'Rule').includes('GOVERNANCE')) {
      const text = `The bucket ${this.client.bucket} has a default retention in governance mode`;
      throw unusable(
        text,
        'Remove that default: Holdfast locks each backup itself, in compliance mode.',
      );
    }
    if (textOf(found, 'ObjectLockEnabled') === 'Enabled') return;
    const hint = advise`Use a bucket that was created with Object Lock, or leave out ${option('lockDays', '--lock-days')}.`;
    throw unusable(`The bucket ${this.client.bucket} has no Object Lock`, hint);
  }

  /** The objects whose names begin with `start`, by name. It stops at the first page that brings them to `enough`. */
  async list(start: string, enough = Infinity): Promise<Map<string, StoredObject>> {
    const objects = new Map<string, StoredObject>();
    for await (const page of this.#pages({ prefix: this.keyOf(start) })) {
      for (const entry of childrenOf(page, 'Contents', 'Version', 'DeleteMarker'))
        this.#add(objects, entry);
      if (objects.size >= enough) break;
    }
    return objects;
  }

  /** The names of the folders in `folder`, which ends with a slash. */
  async folders(folder: string): Promise<string[]> {
    const prefix = this.keyOf(folder);
    const names = new Set<string>();
    for await (const page of this.#pages({ prefix, delimiter: '/' })) {
      for (const entry of childrenOf(page, 'CommonPrefixes'))
        names.add(Buffer.from(textOf(entry, 'Prefix').slice(prefix.length, -1)).toString());
    }
    return [...names];
  }

  async *#pages(selection: Record<string, string>): AsyncGenerator<Element> {
    const kind: Record<string, string> = this.isVersioned ? { versions: '' } : { 'list-type': '2' };
    for (let position: Record<string, string> = {}; ;) {
      const query = { ...kind, ...selection, ...position };
      const page = this.client.xml(
        await this.client.send({ method: 'GET', query }),
        /^List(?!All)/,
      );
      yield page;
      if (textOf(page, 'IsTruncated') !== 'true') return;
      const next = positionAfter(page);
      if (Object.keys(next).every((name) => next[name] === position[name])) {
        throw unusable(
          `The listing of the bucket ${this.client.bucket} does not advance`,
          'Check the server.',
        );
      }
      position = next;
    }
  }

  async find(file: string): Promise<StoredObject | undefined> {
    return (await this.list(file)).get(file);
  }

  /** Null if it is missing. The result is shorter where the object ends. */
  async get(
    version: VersionName,
    position: number,
    length: number,
    scratch?: Buffer,
  ): Promise<Buffer | null> {
    const headers = { Range: `bytes=${position}-${position + Math.max(1, length) - 1}` };
    const request = {
      ...this.#request('GET', version),
      headers,
      maxBytes: position + length,
      scratch,
    };
    const response = await this.client.send(request, 404, 416);
    if (response.status === 416) return Buffer.alloc(0);
    if (response.status === 206) return response.body.subarray(0, length);
    if (response.status === 200) return response.body.subarray(position, position + length);
    // A 404 of a proxy, or for the whole bucket, says nothing about the file.
    if (/^NoSuch(Key|Version)$/.test(codeOf(response))) return null;
    throw this.client.refusal(request, response);
  }

  async put(
    file: string,
    body: Buffer,
    lockUntilMs: number | null = null,
  ): Promise<VersionName & Pick<Version, 'tag'>> {
    const headers: Record<string, string> = {};
    if (lockUntilMs !== null) {
      headers['X-Amz-Object-Lock-Mode'] = 'COMPLIANCE';
      headers['X-Amz-Object-Lock-Retain-Until-Date'] = new Date(lockUntilMs).toISOString();
    }
    const response = await this.client.send({
      method: 'PUT',
      key: this.keyOf(file),
      headers,
      body,
    });
    const id = response.headers['x-amz-version-id']?.toString() ?? null;
    return { file, id, tag: unquoted(response.headers.etag?.toString() ?? '') };
  }

  async putIfAbsent(file: string, body: Buffer): Promise<void> {
    const request: Request = {
      method: 'PUT',
      key: this.keyOf(file),
      headers: { 'If-None-Match': '*' },
      body,
    };
    const { status } = await this.client.send(request, 412, notImplemented);
    if (status === notImplemented) await this.put(file, body);
  }

  /** A lock that lasts longer stays. */
  async lock(version: VersionName, untilMs: number): Promise<void> {
    const fields = `<Mode>COMPLIANCE</Mode><RetainUntilDate>${new Date(untilMs).toISOString()}</RetainUntilDate>`;
    const body = Buffer.from(
      `<Retention xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${fields}</Retention>`,
    );
    const request = { ...this.#request('PUT', version, { retention: '' }), body };
    const response = await this.client.send(request, ...refusedByLock);
    if (response.status < 300) return;
    const held = await this.lockOf(version);
    if (held.untilMs >= untilMs && held.isCompliance) return;
    throw this.client.refusal(request, response);
  }

  /** The time is 0 if it was never locked. */
  async lockOf(version: VersionName): Promise<{ untilMs: number; isCompliance: boolean }> {
    const request = this.#request('GET', version, { retention: '' });
    const response = await this.client.send(request, 400, 403, 404, notImplemented);
    const found = response.status === 200 ? this.client.xml(response, /Retention/) : null;
    const untilMs = Date.parse(textOf(found, 'RetainUntilDate')) || 0;
    return { untilMs, isCompliance: textOf(found, 'Mode') === 'COMPLIANCE' };
  }

  /** Returns null if it is gone, and otherwise until when it is locked. */
  async deleteVersion(version: VersionName): Promise<number | null> {
    const request = this.#request('DELETE', version);
    // The server's time is known only to the second.
    const askedAtMs = this.client.nowMs() - 1000;
    const response = await this.client.send(request, 404, ...refusedByLock);
    if (response.status < 300) return null;
    if (/^NoSuch(Key|Version)$/.test(codeOf(response))) return null;
    const { untilMs } = await this.lockOf(version);
    if (untilMs > askedAtMs) return untilMs;
    throw this.client.refusal(request, response);
  }

  /** Deletes its versions up to the first that is locked. The result is as for `deleteVersion`. */
  async destroy({ versions, deleteMarkers }: StoredObject): Promise<number | null> {
    for (const version of [...versions, ...deleteMarkers]) {
      const lockedUntilMs = await this.deleteVersion(version);
      if (lockedUntilMs !== null) return lockedUntilMs;
    }
    return null;
  }

  /** For a file of which only the current version counts. If the bucket's default has locked it, it is hidden. */
  async remove(object: StoredObject | undefined): Promise<void> {
    if (object === undefined || (await this.destroy(object)) === null) return;
    if (object.current !== null) await this.deleteVersion({ file: object.file, id: null });
  }

  #request(
    method: Request['method'],
    { file, id }: VersionName,
    query: Request['query'] = {},
  ): Request {
    return {
      method,
      key: this.keyOf(file),
      query: id === null ? query : { ...query, versionId: id },
    };
  }

  /** A listing has the versions of an object newest first. */
  #add(objects: Map<string, StoredObject>, entry: Element): void {
    // A substring would keep the text of its whole page in memory.
    const copyOf = (name: string): string => Buffer.from(textOf(entry, name)).toString();
    const file = copyOf('Key').slice(this.#prefix.length);
    const version: Version = {
      file,
      id: this.isVersioned ? copyOf('VersionId') || 'null' : null,
      sizeBytes: Number(textOf(entry, 'Size')),
      writtenAtMs: Date.parse(textOf(entry, 'LastModified')),
      tag: unquoted(copyOf('ETag')),
    };
    const object = objects.get(file) ?? { file, versions: [], deleteMarkers: [], current: null };
    objects.set(file, object);
    const isMarker = entry.localName === 'DeleteMarker';
    (isMarker ? object.deleteMarkers : object.versions).unshift(version);
    if (!isMarker && textOf(entry, 'IsLatest') !== 'false') object.current = version;
  }
}

function positionAfter(page: Element): Record<string, string> {
  const position = {
    'continuation-token': textOf(page, 'NextContinuationToken'),
    'key-marker': textOf(page, 'NextKeyMarker'),
    'version-id-marker': textOf(page, 'NextVersionIdMarker'),
  };
  return Object.fromEntries(Object.entries(position).filter(([, value]) => value !== ''));
}
