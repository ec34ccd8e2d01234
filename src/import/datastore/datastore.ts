// Read-only access to the files of VMware VMs: in a local folder, or on an ESXi host.

import { HoldfastError } from '../../model/errors.ts';
import { printable } from '../../model/text/printable.ts';
import { UsageError } from '../../model/text/usage-error.ts';
import { Retries } from '../../platform/http/retries.ts';

export interface FileStatus {
  readonly sizeBytes: number;
  /** Changes when the file is written. Empty if the server does not tell. */
  readonly modified: string;
  /** Absent if the server does not tell. */
  readonly inode?: number;
}

/** Paths are absolute. No file stays open between calls, because VMFS would keep its VM from using it. */
export interface Datastore {
  /** What precedes a path in its URL; empty for this machine. */
  readonly origin: string;
  /** Null if there is no such file or folder. */
  status(path: string): Promise<FileStatus | null>;
  /** Resolves symbolic links. The path need not exist. */
  realPath(path: string): Promise<string>;
  /** Returns fewer bytes only at the end of the file. */
  read(path: string, offset: number, length: number): Promise<Buffer>;
  /** The names in a folder; none if it is a file. Absent: the server has no listing that a program can read. */
  list?(folder: string): Promise<string[]>;
  /** The end of the hole at this offset, but at most the end of the file. Absent: holes have to be read. */
  holeEnd?(path: string, offset: number): Promise<number>;
  close(): void;
}

/** The message may quote names from a descriptor, or a server's words. */
export class SourceError extends UsageError {
  constructor(message: string, hint = '') {
    super(`${printable(message)}.`, printable(hint));
  }
}

/** VMFS does not let others open a file that a VM writes to. */
export class FileBusy extends SourceError {
  /** The file, and what the server has answered. */
  readonly finding: string;

  constructor(path: string, answer: string) {
    const finding = `${path} is locked or cannot be read (${answer})`;
    super(finding, 'Check whether a VM or a backup program uses it.');
    this.finding = finding;
  }
}

export class ConnectionLost extends HoldfastError {
  constructor(origin: string, why: string, hint = '') {
    const message = printable(`Cannot read from ${origin}: ${why.replace(/\.$/, '')}.`);
    super('unreachable', message, { hint });
  }
}

/** Such a login is never repeated, because ESXi locks an account after a few wrong passwords. */
export class LoginRefused extends ConnectionLost {}

export async function readExactly(
  store: Datastore,
  path: string,
  offset: number,
  length: number,
): Promise<Buffer> {
  const isPossible = Number.isSafeInteger(offset + length);
  const bytes = isPossible ? await store.read(path, offset, length) : null;
  if (bytes?.length === length) return bytes;
  throw truncated(path);
}

export function truncated(path: string): SourceError {
  return new SourceError(`${path} is truncated or damaged`, 'If it is a copy, copy it again.');
}

/** The last pause may be left out, so this is longer than two minutes. */
const retryForMs = 130_000;

/** A copy takes hours, so it outlasts an outage of two minutes. A host that has never answered fails at once,
 * and so does one that has outlasted the retries, until it answers again. */
export function withRetries(store: Datastore, signal: AbortSignal): Datastore {
  let hasAnswered = false;
  async function retried<Result>(call: () => Promise<Result>): Promise<Result> {
    for (const retries = new Retries(); ;) {
      signal.throwIfAborted();
      try {
        const result = await call();
        hasAnswered = true;
        return result;
      } catch (error) {
        const mayPass = error instanceof ConnectionLost && hasAnswered;
        if (!mayPass || error instanceof LoginRefused) throw error;
        if (await retries.pause(retryForMs, signal)) continue;
        hasAnswered = false;
        throw error;
      }
    }
  }
  const list = store.list?.bind(store);
  return {
    ...(list && { list: (folder: string) => retried(() => list(folder)) }),
    origin: store.origin,
    status: (path) => retried(() => store.status(path)),
    realPath: (path) => retried(() => store.realPath(path)),
    read: (path, offset, length) => retried(() => store.read(path, offset, length)),
    close: () => store.close(),
  };
}
