// Finds the images of the library, and gives a disk that is copied from one its size.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { VmId } from '../../../model/ids.ts';
import { catalogueEntry } from '../../../model/images/catalogue.ts';
import {
  type ImageFacts,
  type ImageKind,
  type ImageMark,
  imagePrefix,
  isImageName,
  isUrl,
  publicSource,
} from '../../../model/images/image.ts';
import { diskBytesFor } from '../../../model/limits.ts';
import { formatSize, roundSize } from '../../../model/quantities.ts';
import { cdromNames } from '../../../model/vm/vm.ts';
import type { StorageCatalog, VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { refused } from '../../refused.ts';
import type { DiskRequest, VmRequest } from '../../requests.ts';

export type ImageView = VmView & { readonly spec: Required<ImageMark> };

/** Undefined for a URL that is not downloaded yet. */
type FactsOf = (from: string) => ImageFacts | undefined;

export const isImage = (view: VmView | null): view is ImageView =>
  view?.spec.libraryImage !== undefined;

export const shortName = (name: string): string =>
  isImageName(name) ? name.slice(imagePrefix.length) : name;

export function findImage(storage: StorageCatalog, nameOrId: string): ImageView {
  const name = shortName(nameOrId);
  const named = storage.vmsNamed(imagePrefix + name).filter((one) => shortName(one.name) === name);
  if (named.length > 1) {
    const text = `There are ${named.length} images named ${name}: ${named.map(({ vm }) => vm).join(', ')}`;
    throw new HoldfastError('conflict', text, { hint: 'Use the id instead of the name.' });
  }
  const view = named[0] ?? storage.vm(name as VmId);
  if (isImage(view)) return view;
  const hint = catalogueEntry(name) && {
    hint: advise`Download it first: ${action('POST /v1/images', { body: { from: name } })}.`,
  };
  throw new HoldfastError('unknown-image', `The library has no image ${name}`, hint);
}

export function readyImage(storage: StorageCatalog, from: string): ImageView {
  const view = findImage(storage, from);
  if (view.lifecycle === 'ready') return view;
  const state = view.lifecycle === 'creating' ? 'still being added' : 'being removed';
  throw new HoldfastError('conflict', `Image ${shortName(view.name)} is ${state}`, { hint: '' });
}

export function knownFacts({ storage }: HostContext): FactsOf {
  return (from) => (isUrl(from) ? undefined : readyImage(storage, from).spec.libraryImage);
}

export function assertKind(from: string, facts: ImageFacts | undefined, kind: ImageKind): void {
  if (facts === undefined || facts.kind === kind) return;
  const text = kind === 'iso' ? 'a disk image, not an ISO image' : 'an ISO image, not a disk image';
  const hint = kind === 'iso' ? 'Use it for a disk.' : 'Put it into a CD-ROM drive.';
  throw new HoldfastError('bad-request', `${publicSource(from)} is ${text}`, { hint });
}

export function sizedDisk(disk: DiskRequest, factsOf: FactsOf): DiskRequest {
  const { from } = disk;
  if (from === undefined) return disk;
  for (const key of ['path', 'image', 'scratch'] as const) {
    if (disk[key]) throw refused(key, 'not allowed for a disk whose content is imported');
  }
  const facts = factsOf(from);
  assertKind(from, facts, 'disk');
  const leastBytes = diskBytesFor(facts?.sizeBytes ?? 0);
  const { sizeBytes = leastBytes } = disk;
  if (sizeBytes >= leastBytes) return { ...disk, sizeBytes };
  const text = `${publicSource(from)} holds a disk of ${roundSize(leastBytes)}, which does not fit into ${formatSize(sizeBytes)}`;
  throw new HoldfastError('bad-request', text, { hint: 'Give a larger size, or leave it out.' });
}

export function sizedVm(request: VmRequest, factsOf: FactsOf): VmRequest {
  const drives = cdromNames.flatMap((drive) => {
    const { from, sizeBytes = 1 } = request[drive] ?? {};
    if (from === undefined) return [];
    const facts = factsOf(from);
    assertKind(from, facts, 'iso');
    return [[drive, { from, sizeBytes: facts?.sizeBytes ?? sizeBytes }] as const];
  });
  const disks = request.disks.map((disk) => sizedDisk(disk, factsOf));
  return { ...request, disks, ...Object.fromEntries(drives) };
}
