// The calls between the daemon and its Ceph worker, a child process that has librados and librbd loaded.

import type { ErrorCode } from '../../model/errors.ts';
import type { ImageProvider, OpenImage, ProbeResult } from '../../ports/disk-provider.ts';

export interface Extent {
  offset: number;
  length: number;
}

export interface ProbeRequest {
  readonly images: readonly string[];
  readonly inFullFor: readonly string[] | undefined;
  /** It replaces that of the `Setup` for later connections. */
  readonly monHost: string;
}

export interface Calls
  extends Omit<ImageProvider, 'probe' | 'open'>,
    Omit<OpenImage, 'sizeBytes' | 'client' | 'flatten'> {
  flatten(): Promise<void>;
  /** The progress of the running `flatten` call, from 0 to 1. */
  flattened(): Promise<number>;
  probe(request: ProbeRequest, timeoutMs: number): Promise<ProbeResult>;
  /** From then on the worker serves this image: the calls of `OpenImage`, and `close`. */
  open(
    image: string,
    readOnly: boolean,
    snapshot: string | null,
  ): Promise<{ sizeBytes: number; client: string }>;
}

export type CallName = keyof Calls;

const reading: readonly CallName[] = [
  ...(['describe', 'clients', 'getMetadata', 'list', 'usage', 'check', 'probe'] as const),
  ...(['open', 'read', 'allocated', 'imageId', 'snapshots', 'stamp', 'flattened'] as const),
  ...(['silentOwner', 'silentParentOwner', 'space'] as const),
];

export const timeoutCodeOf = (name: CallName): ErrorCode =>
  reading.includes(name) ? 'timeout' : 'outcome-unknown';

/** The first message. It is the only way in which the key reaches the worker. */
export interface Setup {
  readonly options: Readonly<Record<string, string>>;
  readonly pool: string;
  /** Empty: the default namespace. */
  readonly namespace: string;
  readonly user: string;
  readonly key: string;
  readonly fsid: string | undefined;
  /** For one request to a monitor or an OSD. */
  readonly requestTimeoutMs: number;
}

export interface Request {
  readonly id: number;
  readonly name: CallName;
  readonly args: readonly unknown[];
  /** When the caller gives up, by `monotonicMs`. */
  readonly deadlineMs: number;
}

export type Reply =
  | { readonly id: number; readonly value: unknown }
  | { readonly id: number; readonly code: ErrorCode; readonly message: string };

/** The same in all processes of a machine. */
export const monotonicMs = (): number => Number(process.hrtime.bigint() / 1_000_000n);
