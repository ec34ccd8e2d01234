// The calls between the daemon and its Ceph worker, a child process that has librados and librbd loaded.

import type { ErrorCode } from '../../model/errors.ts';
import type { StorageProblem } from '../../model/storage/problem.ts';
import type {
  FenceRequest,
  ImageDescription,
  PoolUsage,
  StorageCheck,
} from '../../ports/disk-provider.ts';

export interface Extent {
  offset: number;
  length: number;
}

export interface Calls {
  create(image: string, sizeBytes: number): Promise<void>;
  remove(image: string): Promise<void>;
  describe(image: string): Promise<ImageDescription>;
  clients(image: string): Promise<string[]>;
  getMetadata(image: string, prefix: string): Promise<Record<string, string>>;
  setMetadata(image: string, values: Readonly<Record<string, string | null>>): Promise<void>;
  removeSnapshot(image: string, name: string): Promise<void>;
  list(): Promise<string[]>;
  usage(): Promise<PoolUsage>;
  check(): Promise<StorageCheck>;
  probe(timeoutMs: number): Promise<StorageProblem | null>;
  fence(request: FenceRequest): Promise<void>;
  /** The rest is for a worker that serves one open image. */
  open(
    image: string,
    readOnly: boolean,
    snapshot: string | null,
  ): Promise<{ sizeBytes: number; client: string }>;
  read(offset: number, length: number): Promise<Uint8Array>;
  write(offset: number, data: Uint8Array): Promise<void>;
  zero(offset: number, length: number): Promise<void>;
  flush(): Promise<void>;
  grow(sizeBytes: number): Promise<void>;
  allocated(offset: number, length: number): Promise<Extent[]>;
  createSnapshot(name: string): Promise<void>;
  rollBack(snapshot: string): Promise<void>;
  close(): Promise<void>;
}

export type CallName = keyof Calls;

const reading: readonly CallName[] = [
  ...(['describe', 'clients', 'getMetadata', 'list', 'usage', 'check', 'probe'] as const),
  ...(['open', 'read', 'allocated'] as const),
];

export const timeoutCodeOf = (name: CallName): ErrorCode =>
  reading.includes(name) ? 'timeout' : 'outcome-unknown';

/** The first message. It is the only way in which the key reaches the worker. */
export interface Setup {
  readonly options: Readonly<Record<string, string>>;
  readonly pool: string;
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
