// Decides which files belong to a VMware VM. A descriptor can name any file, and what it names ends up in the guest.

import { basename, dirname, isAbsolute, resolve } from 'node:path';
import { type Datastore, SourceError } from '../datastore/datastore.ts';
import { isSpecialTarget, Mapper, type Mapping } from '../mappings.ts';
import { posixPath } from './dictionary.ts';

export class VmFolders {
  readonly store: Datastore;
  /** For the names in VMDK descriptors. */
  readonly mapper: Mapper;
  readonly #home: string;
  readonly #allowed: readonly string[];

  private constructor(
    store: Datastore,
    home: string,
    allowed: readonly string[],
    mapping: Mapping,
  ) {
    this.store = store;
    this.#home = home;
    this.#allowed = allowed;
    this.mapper = new Mapper(mapping);
  }

  /** Allows the folder of the `.vmx`, the `further` ones, and those to which the user maps disks. */
  static async of(
    store: Datastore,
    vmx: string,
    further: readonly string[],
    mapping: Mapping = {},
  ): Promise<VmFolders> {
    const mapped = Object.values(mapping)
      .filter((to) => !isSpecialTarget(to))
      .map((to) => (/\.vmdk$/i.test(to) ? dirname(to) : to));
    const allowed = await Promise.all(
      [...further, ...mapped].map((one) => store.realPath(resolve(one))),
    );
    return new VmFolders(store, await store.realPath(dirname(vmx)), allowed, mapping);
  }

  /** On each further datastore, vSphere gives a VM a folder of the same name. */
  has(realPath: string): boolean {
    const folder = dirname(realPath);
    return (
      folder === this.#home ||
      /^\/vmfs\/volumes\/[^/]+\/([^/]+)$/.exec(folder)?.[1] === basename(this.#home) ||
      this.#allowed.some((one) => `${realPath}/`.startsWith(one.replace(/\/?$/, '/')))
    );
  }

  /** Returns the real path of a file that the descriptor `by` names. */
  named(by: string, name: string): Promise<string> {
    const path = resolve(dirname(by), posixPath(name));
    const place = isAbsolute(posixPath(name)) ? this.mapper.locate({ kind: 'path', path }) : null;
    return this.checked(by, place?.kind === 'file' ? place.path : path);
  }

  async checked(by: string, path: string): Promise<string> {
    if (/\p{Cc}/u.test(path)) throw new SourceError(`${by} names a file with control characters`);
    const real = await this.store.realPath(path);
    if (this.has(real)) return real;
    // A `.vmx` may lie at the top of a datastore or of a home folder, whose subfolders are not the VM's.
    const isBelow = real.startsWith(this.#home.replace(/\/?$/, '/'));
    const where = isBelow
      ? 'in a subfolder, and not beside the .vmx file'
      : "outside the VM's folder";
    throw new SourceError(
      `${by} takes data from ${real}, which is ${where}`,
      `If that file belongs to the VM, add \`--allow-backing ${dirname(real)}\`. If it has moved, add \`--map-disk OLD_FOLDER=NEW_FOLDER\`.`,
    );
  }
}
