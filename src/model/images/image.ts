// The image library. An image is stored as a template with one disk, so it is replicated, repaired and removed like a VM.
// Its record is named `image:NAME`, which no VM can be. See docs/internals/protocols/images.md.

export const imagePrefix = 'image:';
export const imageDisk = 'disk0';
/** For an image's file, for what that expands to, and for the disk in it. */
export const defaultMaxImageBytes = 256 * 2 ** 30;

export const imageKinds = ['disk', 'iso'] as const;
export type ImageKind = (typeof imageKinds)[number];

export interface ImageFacts {
  readonly kind: ImageKind;
  /** The size that a guest sees. */
  readonly sizeBytes: number;
  /** The name of its file, or its URL without secrets. */
  readonly source: string;
  /** Of that file, as `ALGORITHM:HEX`. */
  readonly checksum?: string;
}

export interface ImageMark {
  readonly libraryImage?: ImageFacts & { readonly addedAt: number };
}

/** For the name of a record, or the source of a disk. */
export function isImageName(name: string): boolean {
  return name.startsWith(imagePrefix);
}

export function isUrl(source: string): boolean {
  return /^https?:\/\//i.test(source);
}

/** A host reads such a source. Any other is a file of the client. */
export function isHostSource(source: string): boolean {
  return isImageName(source) || isUrl(source);
}

type WithSource = { readonly from?: string | undefined; readonly sizeBytes?: number | undefined };

/** The `from` of each disk and drive in the request for a new VM, by the name of the disk. */
export function hostSourcesOf({
  disks,
  cdrom,
  cdrom2,
}: {
  readonly disks: readonly WithSource[];
  readonly cdrom?: WithSource;
  readonly cdrom2?: WithSource;
}): Map<string, string> {
  const all = [
    ...disks.map((disk, index) => [`disk${index}`, disk] as const),
    ...Object.entries({ cdrom, cdrom2 }),
  ];
  return new Map(all.flatMap(([name, one]) => (one?.from === undefined ? [] : [[name, one.from]])));
}

/** Without the password and the query of a URL, which may be a signature. */
export function publicSource(source: string): string {
  return source.replace(/\/\/[^/]*@/, '//').replace(/[?#].*/s, '');
}

/** The name under which a client keeps a file in the library while it is inserted into a VM. */
export function uploadName(file: string, suffix: string): string {
  const stem = file.replace(/[^\w.-]+/g, '-').replace(/^[_.-]+/, '');
  return `${stem.slice(0, 40) || 'upload'}-${suffix}`;
}
