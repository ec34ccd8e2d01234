// What Holdfast keeps in the metadata of an RBD image: which VM owns it, and a copy of that VM's definition.
//
// RBD metadata has no compare-and-swap, and a write that timed out may arrive at any later time. So nobody overwrites
// what another has written: each claim and each revision has a key of its own, and readers take the greatest. Anybody
// with access to the pool can write these keys, so nothing here trusts their values.

import type { VmId } from '../ids.ts';

export type ImageMetadata = Readonly<Record<string, string>>;

export const metadataPrefix = 'holdfast.';

/** `holdfast.KIND.VM-ID.NUMBER`, and for a client also `.ADDRESS`. */
const keyPattern =
  /^holdfast\.(owner|image|vm|client)\.([\w-]{1,64})\.(\d{1,15})(?:\.([\w.:[\]-]{1,100}\/\d{1,20}))?$/;

export interface MetadataKey {
  readonly key: string;
  /** `owner`: a claim, by generation. `image`: the image that the claim of this generation is for. `vm`: a definition, by
   * revision. `client`: a guest's Ceph client, by epoch. */
  readonly kind: 'owner' | 'image' | 'vm' | 'client';
  readonly vm: string;
  readonly number: number;
  readonly address: string | undefined;
}

export function metadataKey(kind: MetadataKey['kind'], vm: string, number: number): string {
  return `${metadataPrefix}${kind}.${vm}.${number}`;
}

/** Returns the keys that this release knows, the greatest first. */
export function keysOf(metadata: ImageMetadata, kind?: MetadataKey['kind']): MetadataKey[] {
  return Object.keys(metadata)
    .flatMap((key): MetadataKey[] => {
      const [, found, vm = '', digits, address] = keyPattern.exec(key) ?? [];
      if (found === undefined || (kind !== undefined && found !== kind)) return [];
      return [{ key, kind: found as MetadataKey['kind'], vm, number: Number(digits), address }];
    })
    .sort((a, b) => b.number - a.number || (a.vm < b.vm ? 1 : -1));
}

/** A VM's id is random, so it also tells clusters apart. */
export function ownerOf(metadata: ImageMetadata): MetadataKey | undefined {
  return keysOf(metadata, 'owner')[0];
}

export function isOwnedByOther(metadata: ImageMetadata, vm: VmId): boolean {
  return (ownerOf(metadata)?.vm ?? vm) !== vm;
}

export interface ImageIdentity {
  readonly id: string;
  readonly name: string;
}

/** The entries that make `vm` the owner, in the order in which to write them. `label` names the VM for people. */
export function claimEntry(
  metadata: ImageMetadata,
  vm: VmId,
  label: string,
  image: ImageIdentity,
): ImageMetadata {
  const number = (ownerOf(metadata)?.number ?? 0) + 1;
  return { ...identityEntry({ vm, number }, image), [metadataKey('owner', vm, number)]: label };
}

/** The entry that says which image a claim is for. */
export function identityEntry(
  { vm, number }: Pick<MetadataKey, 'vm' | 'number'>,
  { id, name }: ImageIdentity,
): ImageMetadata {
  return { [metadataKey('image', vm, number)]: `${id}/${name}` };
}

/**
 * The keys that `rbd clone` or `rbd cp` has copied from another image, in the order in which to remove them: all those of
 * a VM whose claim is for an image with another id and another name. A renamed image keeps its id, and one that was
 * mirrored or migrated keeps its name, so both keep their owner. So does an image whose claim names no image.
 */
export function inheritedKeys(
  metadata: ImageMetadata,
  image: { readonly name: string; readonly id?: string },
): MetadataKey[] {
  const identities = keysOf(metadata, 'image');
  const isForThisImage = ({ key }: MetadataKey): boolean => {
    const [id, name] = (metadata[key] ?? '').split('/');
    return name === undefined || id === image.id || name === image.name;
  };
  const isInherited = ({ vm }: MetadataKey): boolean => {
    const own = identities.filter((key) => key.vm === vm);
    return own.length > 0 && !own.some(isForThisImage);
  };
  return keysOf(metadata)
    .filter(isInherited)
    .sort((a, b) => Number(a.kind === 'image') - Number(b.kind === 'image'));
}

export function ownerLabel(name: string, cluster: string): string {
  return `VM ${name} of cluster ${cluster}`;
}

/** Names the owner for a message. */
export function ownerText(metadata: ImageMetadata): string {
  const label = metadata[ownerOf(metadata)?.key ?? ''] ?? '';
  return /^VM [\w.-]{1,100} of cluster [\w.-]{1,100}$/.test(label) ? label : 'another VM';
}

/** The changes that remove these keys. */
export function removalOf(keys: readonly MetadataKey[]): Record<string, null> {
  return Object.fromEntries(keys.map(({ key }) => [key, null]));
}

/** The changes that remove all that a VM has written. Its claim goes last. */
export function releaseOf(metadata: ImageMetadata, vm: string): Record<string, null> {
  const own = keysOf(metadata).filter((key) => key.vm === vm);
  return removalOf(own.sort((a, b) => Number(a.kind === 'owner') - Number(b.kind === 'owner')));
}
