// Turns data into blobs and back: compression, and in an encrypted repository AES-256-GCM and keyed ids. Each file has a
// key of its own, derived from its name, so no key sees enough random nonces for two to collide.

import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createHmac,
  createSecretKey,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { compress, decompress } from './zstd.ts';

const [raw, zstd] = [0, 1];
const [nonceBytes, tagBytes, digestBytes] = [12, 16, 32];
const sealBytes = digestBytes + 4;
/** The most by which a blob, sealed or not, exceeds its data. */
export const maxOverheadBytes = sealBytes + nonceBytes + 1 + tagBytes;
const maxFileKeys = 256;

const hmac = (key: Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest();

/** With a `Buffer` for its key, Node takes longer to set up a cipher than to decrypt a chunk. */
export interface Keys {
  /** Stored in the repository, to tell a wrong key from damage. */
  readonly check: string;
  readonly chunkIds: KeyObject;
  readonly seals: KeyObject;
  readonly files: Buffer;
}

export function deriveKeys(master: Buffer): Keys {
  return {
    check: hmac(master, 'check').toString('hex'),
    chunkIds: createSecretKey(hmac(master, 'chunk ids')),
    seals: createSecretKey(hmac(master, 'seals')),
    files: hmac(master, 'files'),
  };
}

/** The content of a seal. */
export interface Opened {
  readonly data: Buffer;
  /** The same data as a blob that is not encrypted. */
  readonly plain: Buffer;
}

export class Codec {
  readonly #keys: Keys | null;
  #scratch = Buffer.alloc(0);
  readonly #fileKeys = new Map<string, KeyObject>();

  constructor(keys: Keys | null) {
    this.#keys = keys;
  }

  chunkId(data: Buffer): string {
    return digester(this.#keys?.chunkIds).update(data).digest('hex');
  }

  /** The blob is valid until the next call. */
  encode(file: string, data: Buffer): Buffer {
    return this.#encrypted(file, this.#compressed(data));
  }

  /** Returns the length of the blob. */
  encodeInto(file: string, data: Buffer, target: Buffer): number {
    const plain = this.#compressed(data);
    const parts = this.#keys === null ? [plain] : cipherParts(this.#keyOf(this.#keys, file), plain);
    return parts.reduce((at, part) => at + copyBytes(part, target, at), 0);
  }

  /** Whether the blob is well-formed, and fills `target` exactly. */
  decode(file: string, blob: Buffer, target: Buffer): boolean {
    const plain = this.#decrypted(file, blob);
    return plain !== null && expand(plain, target);
  }

  /** A blob of metadata with a digest, which ties it to the `place` where it belongs. */
  seal(place: string, data: Buffer): Buffer {
    return this.reseal(place, { data, plain: this.#compressed(data) });
  }

  /** Seals a result of `open` again for another place in the repository, and reuses its compressed bytes. */
  reseal(place: string, { data, plain }: Opened): Buffer {
    const sealed = Buffer.concat([Buffer.alloc(sealBytes), this.#encrypted(place, plain)]);
    sealed.writeUInt32BE(data.length, digestBytes);
    this.#digest(place, sealed).copy(sealed);
    return sealed;
  }

  /** Null if it is damaged, or belongs elsewhere. */
  unseal(place: string, sealed: Buffer, maxBytes: number): Buffer | null {
    return this.open(place, sealed, maxBytes)?.data ?? null;
  }

  /** As `unseal`. The result may refer to `sealed`. */
  open(place: string, sealed: Buffer, maxBytes: number): Opened | null {
    if (sealed.length < sealBytes) return null;
    if (!this.#digest(place, sealed).equals(sealed.subarray(0, digestBytes))) return null;
    const length = sealed.readUInt32BE(digestBytes);
    if (length > maxBytes) return null;
    const data = Buffer.allocUnsafe(length);
    const plain = this.#decrypted(place, sealed.subarray(sealBytes));
    return plain !== null && expand(plain, data) ? { data, plain } : null;
  }

  /** The result is valid until the next call. */
  #compressed(data: Buffer): Buffer {
    if (this.#scratch.length <= data.length) this.#scratch = Buffer.allocUnsafe(data.length + 1);
    const body = this.#scratch.subarray(1, 1 + data.length);
    const length = compress(data, body);
    this.#scratch[0] = length === null ? raw : zstd;
    return this.#scratch.subarray(0, 1 + (length ?? copyBytes(data, body)));
  }

  #encrypted(file: string, plain: Buffer): Buffer {
    return this.#keys === null ? plain : encrypted(this.#keyOf(this.#keys, file), plain);
  }

  #decrypted(file: string, blob: Buffer): Buffer | null {
    return this.#keys === null ? blob : decrypted(this.#keyOf(this.#keys, file), blob);
  }

  #digest(place: string, sealed: Buffer): Buffer {
    const digest = digester(this.#keys?.seals).update(`${place}\0`);
    return digest.update(sealed.subarray(digestBytes)).digest();
  }

  #keyOf(keys: Keys, file: string): KeyObject {
    let key = this.#fileKeys.get(file);
    if (key === undefined) {
      if (this.#fileKeys.size >= maxFileKeys) this.#fileKeys.clear();
      key = createSecretKey(hmac(keys.files, file));
      this.#fileKeys.set(file, key);
    }
    return key;
  }
}

/** Copies all of `source` into `target`, and returns the number of bytes. Throws if they do not fit. */
export function copyBytes(source: Buffer, target: Buffer, at = 0): number {
  if (source.length > 0) target.fill(source, at, at + source.length);
  return source.length;
}

function expand(plain: Buffer, target: Buffer): boolean {
  const body = plain.subarray(1);
  if (plain[0] === zstd) return decompress(body, target);
  return plain[0] === raw && body.length === target.length && copyBytes(body, target) >= 0;
}

function digester(key: KeyObject | undefined) {
  return key === undefined ? createHash('sha256') : createHmac('sha256', key);
}

export function encrypted(key: Buffer | KeyObject, plain: Buffer): Buffer {
  return Buffer.concat(cipherParts(key, plain));
}

function cipherParts(key: Buffer | KeyObject, plain: Buffer): Buffer[] {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  return [nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()];
}

export function decrypted(key: Buffer | KeyObject, blob: Buffer): Buffer | null {
  if (blob.length <= nonceBytes + tagBytes) return null;
  const decipher = createDecipheriv('aes-256-gcm', key, blob.subarray(0, nonceBytes));
  decipher.setAuthTag(blob.subarray(-tagBytes));
  const plain = decipher.update(blob.subarray(nonceBytes, -tagBytes));
  try {
    decipher.final();
    return plain;
  } catch {
    return null;
  }
}
