// The files in a backup. A path begins with the name of a file system: `/disk0p1/etc/fstab`. In names and paths, a
// backslash and each byte that is not printable UTF-8 is written as `\xNN`.

export const fileKinds = [
  'filesystem',
  'folder',
  'file',
  'symlink',
  'special',
  'unreadable',
] as const;

export const filesPerPage = 500;

export type FileEntry = {
  readonly name: string;
  readonly kind: (typeof fileKinds)[number];
  readonly sizeBytes?: number;
  readonly modifiedAt?: number;
  readonly target?: string;
  readonly format?: string;
  readonly label?: string;
};

export type FileList = {
  readonly folder: string;
  readonly entries: readonly FileEntry[];
  /** The `after` of the next page. */
  readonly next: string | null;
};

export type FileListRequest = { readonly path: string; readonly after?: string };

/** A folder always comes as a tar archive. */
export type DownloadRequest = { readonly path: string; readonly isArchive: boolean };

export type FileDownload = {
  readonly name: string;
  /** Null for an archive. */
  readonly sizeBytes: number | null;
  /** It throws at its end if something is missing. */
  readonly content: AsyncIterable<Uint8Array>;
  /** Must be called, whether or not all was read. */
  close(): void;
};
