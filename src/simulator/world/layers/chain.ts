// A simulated disk with qcow2 layers. Such a layer has the layout of an overlay, with a header in its first block. A sector that is all zeros is
// not in the layer, and is read from below: guests never write such a sector.

import { placeOf } from '../../../model/storage/overlay-layout.ts';
import type { DiskClient } from '../disk/shared-disk.ts';
import { blockBytes, sectorBytes } from '../guest/disk-truth.ts';

type Done = (error: number) => void;

export interface Link {
  readonly name: string;
  readonly client: DiskClient;
}

const magic = new TextEncoder().encode('LAYER');
const badLayer = 22;

export function layerHeader(): Uint8Array {
  const header = new Uint8Array(blockBytes);
  header.set(magic);
  return header;
}

/** Requests are whole blocks. */
export class Chain implements DiskClient {
  /** The base first. */
  readonly links: Link[];
  readonly #onBadHeader: (layer: string) => void;
  readonly #checked = new Set<Link>();

  constructor(links: readonly Link[], onBadHeader: (layer: string) => void) {
    this.links = [...links];
    this.#onBadHeader = onBadHeader;
  }

  read(offset: number, _length: number, done: (data: Uint8Array, error: number) => void): void {
    this.#readFrom(this.links.length - 1, offset, new Uint8Array(blockBytes), done);
  }

  write(offset: number, data: Uint8Array, fua: boolean, done: Done): void {
    this.#writeTo(this.links.length - 1, offset, data, fua, done);
  }

  flush(done: Done): void {
    this.links.at(-1)?.client.flush(done);
  }

  isMissed(forMs: number): boolean {
    return this.links.some(({ client }) => client.isMissed(forMs));
  }

  close(): void {
    for (const { client } of this.links) client.close();
  }

  /** Copies those of the blocks that the layer has into the link below it, and flushes that. */
  copyDown(layer: string, [block, ...rest]: readonly number[], done: Done): void {
    const index = this.links.findIndex(({ name }) => name === layer);
    if (block === undefined) return this.links[index - 1]?.client.flush(done);
    const offset = block * blockBytes;
    const next: Done = (error) => (error === 0 ? this.copyDown(layer, rest, done) : done(error));
    this.#readLink(index, offset, (own, error) => {
      if (error !== 0 || own.every((byte) => byte === 0)) return next(error);
      this.#readFrom(index, offset, new Uint8Array(blockBytes), (data, failed) =>
        failed === 0 ? this.#writeTo(index - 1, offset, data, false, next) : done(failed),
      );
    });
  }

  #writeTo(index: number, offset: number, data: Uint8Array, fua: boolean, done: Done): void {
    this.links[index]?.client.write(index > 0 ? placeOf(offset) : offset, data, fua, done);
  }

  /** Fills the sectors that `into` lacks. */
  #readFrom(
    index: number,
    offset: number,
    into: Uint8Array,
    done: (data: Uint8Array, error: number) => void,
  ): void {
    this.#readLink(index, offset, (data, error) => {
      if (error !== 0) return done(into, error);
      let isWhole = true;
      for (let at = 0; at < blockBytes; at += sectorBytes) {
        if (into[at] === 0) into.set(data.subarray(at, at + sectorBytes), at);
        isWhole &&= into[at] !== 0;
      }
      if (isWhole || index === 0) done(into, 0);
      else this.#readFrom(index - 1, offset, into, done);
    });
  }

  #readLink(index: number, offset: number, done: (data: Uint8Array, error: number) => void): void {
    const link = this.links[index] as Link;
    if (index === 0) return link.client.read(offset, blockBytes, done);
    if (this.#checked.has(link)) return link.client.read(placeOf(offset), blockBytes, done);
    link.client.read(0, blockBytes, (header, error) => {
      if (error !== 0) return done(header, error);
      if (magic.some((byte, at) => header[at] !== byte)) {
        this.#onBadHeader(link.name);
        return done(header, badLayer);
      }
      this.#checked.add(link);
      link.client.read(placeOf(offset), blockBytes, done);
    });
  }
}
