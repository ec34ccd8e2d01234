// Downloads of disk images and ISO images by a host.

import type { HoldfastError } from '../model/errors.ts';
import type { ImageFacts } from '../model/images/image.ts';
import type { ServedDisk } from './guests.ts';

export interface DownloadJob {
  readonly url: string;
  /** A checksum, or the URL of a list of them. */
  readonly checksum?: string | undefined;
  readonly maxBytes: number;
  readonly onProgress: (text: string, percent: number | null) => void;
  /** Ends the download, or a copy of it. */
  readonly cancelled: Promise<HoldfastError>;
}

export interface OpenImage {
  readonly facts: ImageFacts;
  /** The disk must read as zeros. `part` is from 0 to 1. */
  copyTo(disk: ServedDisk, onProgress: (part: number) => void): Promise<void>;
  /** Ends a copy. Never rejects. */
  close(): Promise<void>;
}

export interface ImageDownloads {
  /** Downloads, verifies, unpacks and examines the file. If it rejects, nothing is left. */
  open(job: DownloadJob): Promise<OpenImage>;
}
