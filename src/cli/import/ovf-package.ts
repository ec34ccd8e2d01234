// The files beside an OVF descriptor. Each one that is used is checked against the descriptor and the manifest (DMTF
// DSP0243, section 5.1), and decompressed.

import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream, existsSync } from 'node:fs';
import { mkdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { type PackageFile, packageFiles } from '../../import/ovf/references.ts';
import { parseXmlDocuments } from '../../import/xml.ts';
import { type Digest, parseManifest } from '../../model/images/ovf-manifest.ts';
import { roundSize } from '../../model/quantities.ts';
import { namedFiles } from '../../platform/images/named-files.ts';
import type { NeededFile } from '../../schema/vm/conversion.ts';
import { readText } from '../../yaml/text-file.ts';
import { progressBar } from '../images/progress.ts';
import type { ScratchFolder } from '../images/scratch-folder.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';

const manifestKind = { what: 'a manifest', maxBytes: 2 ** 20 };
const copyAgain = 'Download or copy it again.';

export interface PackageContext {
  readonly session: Session;
  readonly scratch: ScratchFolder;
  readonly signal: AbortSignal;
}

export class OvfPackage {
  readonly #folder: string;
  readonly #files: readonly PackageFile[];
  readonly #digests: ReadonlyMap<string, Digest> | null;
  readonly #context: PackageContext;
  /** Nothing verifies the signature. */
  readonly isSigned: boolean;

  private constructor(
    descriptor: string,
    text: string,
    digests: Map<string, Digest> | null,
    context: PackageContext,
  ) {
    this.#files = parseXmlDocuments(text).flatMap(packageFiles);
    // An export domain of oVirt, which has no manifest, keeps descriptors and disks apart.
    const images = dirname(descriptor).replace(/\/master\/vms\/[^/]+$/, '/images');
    this.#folder = digests === null && existsSync(images) ? images : dirname(descriptor);
    this.#digests = digests;
    this.#context = context;
    this.isSigned = existsSync(sibling(descriptor, 'cert'));
  }

  /** `text` is that of the descriptor. */
  static async open(
    descriptor: string,
    text: string,
    context: PackageContext,
  ): Promise<OvfPackage> {
    const manifest = sibling(descriptor, 'mf');
    const digests = existsSync(manifest) ? await readManifest(manifest) : null;
    const opened = new OvfPackage(resolve(descriptor), text, digests, context);
    await opened.#assertDigest(
      basename(descriptor),
      'If you have edited it, remove the manifest (the .mf file).',
    );
    return opened;
  }

  /** Where a file is stored. */
  pathOf(name: string): string {
    return join(this.#folder, name);
  }

  /** Returns the path of a file's plain content. */
  async take(name: string, { label, format, sizeBytes: diskBytes }: NeededFile): Promise<string> {
    const stored = await this.#checked(name);
    const isCompressed = this.#files.some((file) => file.name === name && file.gzip);
    const path = isCompressed ? await this.#decompressed(name, diskBytes) : stored;
    for (const extent of (await namedFiles(path, format === 'raw' ? format : undefined)).extents) {
      const other = join(dirname(name), extent);
      // Some exporters list only the descriptor of a flat or split VMDK.
      const isOwn = other.replace(/-(flat|[sf]\d{3,})(?=\.vmdk$)/i, '') === name;
      const isListed = this.#files.some((file) => file.name === other);
      if (isCompressed || extent.includes('/') || !(isOwn || isListed)) {
        throw new UsageError(
          `${name} takes data from ${JSON.stringify(extent)}, which is not a file of the package.`,
          `If you trust it, convert it with \`qemu-img convert -O qcow2 FILE NEW.qcow2\`, and add \`--map-disk ${label}=NEW.qcow2\`.`,
        );
      }
      await this.#checked(other);
    }
    return path;
  }

  async #checked(name: string): Promise<string> {
    const path = this.pathOf(name);
    const real = await realpath(path).catch(() => null);
    if (real === null) throw new UsageError(`The package lacks its file ${name}.`, copyAgain);
    const status = await stat(real);
    if (!real.startsWith(join(await realpath(this.#folder), '/')) || !status.isFile()) {
      throw new UsageError(`${name} is not a plain file within the package's folder.`, '');
    }
    const stated = this.#files.find((file) => file.name === name)?.sizeBytes ?? status.size;
    if (stated !== status.size) {
      throw new UsageError(
        `${name} has ${status.size} bytes, and the descriptor states ${stated}.`,
        copyAgain,
      );
    }
    await this.#assertDigest(name, copyAgain);
    return path;
  }

  async #assertDigest(name: string, hint: string): Promise<void> {
    if (this.#digests === null) return;
    const digest = this.#digests.get(name);
    if (digest === undefined) {
      throw new UsageError(
        `The manifest has no checksum of ${name}.`,
        'If you have renamed the file, remove the manifest (the .mf file).',
      );
    }
    const hash = createHash(digest.algorithm);
    await this.#reading('checking', name, async (input) => {
      for await (const chunk of input) hash.update(chunk);
    });
    if (hash.digest('hex') === digest.hex) return;
    throw new UsageError(`${name} does not have the checksum that the manifest states.`, hint);
  }

  async #decompressed(name: string, diskBytes: number | null): Promise<string> {
    const { scratch } = this.#context;
    const target = join(await scratch.path(), 'plain', plainName(name));
    if (existsSync(target)) return target;
    await mkdir(dirname(target), { recursive: true });
    const freeBytes = await scratch.freeBytes();
    // An image has tables besides its data.
    const mostBytes =
      diskBytes === null ? Number.POSITIVE_INFINITY : diskBytes * 1.05 + 16 * 2 ** 20;
    async function* bounded(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
      let bytes = 0;
      for await (const chunk of chunks) {
        bytes += chunk.length;
        if (bytes > freeBytes) throw scratch.tooSmall(name, freeBytes);
        if (bytes > mostBytes) {
          throw new UsageError(
            `${name} unpacks to more than the ${roundSize(diskBytes ?? 0)} that the descriptor states.`,
            '',
          );
        }
        yield chunk;
      }
    }
    await this.#reading('decompressing', name, (input) =>
      pipeline(input, createGunzip({ chunkSize: 2 ** 20 }), bounded, createWriteStream(target)),
    ).catch((error: NodeJS.ErrnoException) => {
      if (String(error.code).startsWith('Z_'))
        throw new UsageError(`${name} is damaged: ${error.message}.`, copyAgain);
      throw error;
    });
    return target;
  }

  /** Shows progress for a large file. */
  async #reading(
    verb: string,
    name: string,
    use: (input: AsyncIterable<Buffer>) => Promise<void>,
  ): Promise<void> {
    const { session, signal } = this.#context;
    const path = this.pathOf(name);
    const { size } = await stat(path);
    const bar = size > 2 ** 26 ? progressBar(session, `${verb} ${name}`) : null;
    const input = createReadStream(path, { signal, highWaterMark: 2 ** 20 });
    async function* counted(): AsyncGenerator<Buffer> {
      for await (const chunk of input) {
        bar?.update(input.bytesRead / size);
        yield chunk as Buffer;
      }
    }
    await use(counted()).finally(() => bar?.end());
  }
}

/** The name that `gunzip` gives the file. */
export const plainName = (name: string): string => name.replace(/\.gz$/i, '');

const sibling = (descriptor: string, extension: string): string =>
  `${descriptor.replace(/\.ovf$/i, '')}.${extension}`;

async function readManifest(path: string): Promise<Map<string, Digest>> {
  const digests = parseManifest(await readText(path, manifestKind));
  if (typeof digests !== 'number') return digests;
  const text = `${basename(path)}:${digests}: expected a checksum such as SHA256(FILE)= HEX.`;
  throw new UsageError(text, copyAgain);
}
