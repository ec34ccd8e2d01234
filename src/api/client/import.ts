// The client's side of an import (see `server/vm/open-imports.ts`). The open connection keeps the import alive.

import { addAbortListener } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ErrorReply } from '../../schema/common.ts';
import type { TrialEnded, TrialNews, TrialRequestBody } from '../../schema/import/trial.ts';
import type { ImageReply, ImageUploadBody } from '../../schema/storage/images.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import type { ImportBegun, ImportEnded } from '../../schema/vm/vm-change.ts';
import type { ImportRequestBody, VmRequestBody } from '../../schema/vm/vm-request.ts';
import { type ApiRequest, requestOf } from '../routes/call.ts';
import { ApiError, createClient } from './client.ts';
import { admittedResponse, begin, linesOf, responseTo } from './exchange.ts';
import { withTunnels } from './remote/import-tunnel.ts';
import { isRemote } from './remote/transport.ts';

/** The host sends a keep-alive every 5 s. */
const silenceMs = 30_000;
/** How long a failed write waits for the host to say why. */
const reasonMs = 2000;

/** Writes the content. It must stop when `signal` is aborted: the host has ended the import, or the user has. */
export type WriteDisks = (
  disks: ImportBegun['disks'],
  signal: AbortSignal,
  journal?: Journal,
) => Promise<void>;

/** What the host keeps for an import that can be continued. */
export interface Journal {
  /** What an earlier attempt has saved last; empty if the disks are new. */
  readonly saved: string;
  /** Rejects if this attempt has ended. So a connection that was made before it resolves leads to this attempt's disk. */
  save(progress: string): Promise<void>;
  /** Ends this attempt, and resolves when the host has removed the VM. */
  discard(): Promise<void>;
}

/** Creates a VM through the host at `socketPath`. Rejects with `signal`'s reason, with the host's error, or with that of
 * `fill`, in this order. If the host still answers, the VM has been removed by then. */
export function importVm(
  socketPath: string,
  body: VmRequestBody,
  fill: WriteDisks,
  signal: AbortSignal,
): Promise<VmReply> {
  const target = {
    request: requestOf('POST /v1/imports', { body }),
    unfinished: 'VM',
    what: `VM ${body.name}`,
    check: `Run \`holdfast vm list\` in a minute: if ${body.name} is listed, it is complete.`,
  };
  return runImport(socketPath, target, fill, signal);
}

/** Like `importVm`, for a body with a `source`. Whatever ends it, the VM is kept for the next call. `stampOfCopied` is
 * called after the last write. */
export async function importResumably(
  socketPath: string,
  body: ImportRequestBody,
  fill: WriteDisks,
  signal: AbortSignal,
  stampOfCopied?: () => Promise<string | undefined>,
): Promise<VmReply> {
  const gone = new ApiError({
    code: 'unreachable',
    message: `The connection to the host at ${socketPath} was lost.`,
    todo: 'Run the command again.',
  });
  const request = requestOf('POST /v1/imports', { body });
  const response = await admittedResponse(() => post(socketPath, request, gone, signal));
  const lines = valuesOf(response, gone);
  const leave = (): void => void response.destroy();
  signal.addEventListener('abort', leave, { once: true });
  try {
    signal.throwIfAborted();
    const first = (await lines.next()).value;
    if (response.statusCode !== 200) throw new ApiError(first as ErrorReply);
    const { id: vm, disks, resumed } = first as ImportBegun;
    const over = new AbortController();
    const last = lines.next().then(({ value }) => value as ImportEnded);
    const ending = last.then(
      (end) => over.abort('ended' in end ? new ApiError(end.ended) : undefined),
      (error: unknown) => over.abort(error),
    );
    if (resumed !== undefined) {
      const [host, query] = [createClient([socketPath]), { epoch: String(resumed.epoch) }];
      let isDiscarded = false;
      const journal: Journal = {
        saved: resumed.progress,
        async save(progress) {
          await host.call('PUT /v1/imports/:vm/progress', { vm, query, body: { progress } });
        },
        async discard() {
          await host.call('DELETE /v1/imports/:vm', { vm, query });
          isDiscarded = true;
          await ending;
        },
      };
      const write = (local: ImportBegun['disks']) => fill(local, over.signal, journal);
      try {
        await (isRemote(socketPath)
          ? withTunnels(socketPath, { id: vm, disks }, write)
          : write(disks));
        const copied = await stampOfCopied?.();
        const last = { ...query, ...(copied !== undefined && { copied }) };
        await host.call('POST /v1/imports/:vm/finish', { vm, query: last });
      } catch (error) {
        // Writing fails when the host ends the import, and then the host's reason says more.
        await Promise.race([ending, sleep(reasonMs, null, { ref: false })]);
        throw over.signal.aborted && !isDiscarded ? over.signal.reason : error;
      }
    }
    const end = await last;
    if ('created' in end) return end.created;
    throw new ApiError(end.ended);
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    signal.removeEventListener('abort', leave);
    leave();
  }
}

/** Like `importVm`, for one more disk of an existing VM. */
export function importDisk(
  socketPath: string,
  { vm, disk }: { readonly vm: string; readonly disk: VmRequestBody['disks'][number] },
  fill: WriteDisks,
  signal: AbortSignal,
): Promise<VmReply> {
  const target = {
    request: requestOf('POST /v1/vms/:vm/disk-imports', { vm, body: disk }),
    unfinished: 'disk',
    what: `the new disk of VM ${vm}`,
    check: `Run \`holdfast disk list ${vm}\` in a minute: if the disk is listed, it is complete.`,
  };
  return runImport(socketPath, target, fill, signal);
}

/** Like `importVm`, for an image of the library. */
export function importImage(
  socketPath: string,
  body: ImageUploadBody,
  fill: WriteDisks,
  signal: AbortSignal,
): Promise<ImageReply> {
  const target = {
    request: requestOf('POST /v1/image-imports', { body }),
    unfinished: 'image',
    what: `image ${body.name}`,
    check: `Run \`holdfast image list\` in a minute: if ${body.name} is listed, it is complete.`,
  };
  return runImport(socketPath, target, fill, signal);
}

/** Like `importVm`, for a trial. Resolves with whether the copy is gone. After the outcome, `signal` only ends the hold. */
export function tryImport(
  socketPath: string,
  { body, onNews }: { readonly body: TrialRequestBody; readonly onNews: (news: TrialNews) => void },
  fill: WriteDisks,
  signal: AbortSignal,
): Promise<{ readonly removed: boolean }> {
  const target = {
    request: requestOf('POST /v1/import-trials', { body }),
    unfinished: 'copy',
    what: `the trial of VM ${body.name}`,
    check: 'The other hosts remove the copy after a minute.',
    async lastOf(lines: AsyncGenerator<unknown>): Promise<unknown> {
      for (;;) {
        const line = (await lines.next()).value as TrialNews | TrialEnded;
        if ('ended' in line) return line;
        if ('removed' in line) return { created: line };
        onNews(line);
      }
    },
  };
  return runImport(socketPath, target, fill, signal);
}

/** The request that begins an import, and the words for its errors. */
interface Target {
  readonly request: ApiRequest;
  readonly unfinished: string;
  readonly what: string;
  readonly check: string;
  /** Reads up to the end of a reply that has more than two lines, and returns it as an `ImportEnded`. */
  lastOf?(lines: AsyncGenerator<unknown>): Promise<unknown>;
}

async function runImport<Created>(
  socketPath: string,
  target: Target,
  fill: WriteDisks,
  signal: AbortSignal,
): Promise<Created> {
  const gone = hostGone(socketPath, target);
  const response = await admittedResponse(() => post(socketPath, target.request, gone, signal));
  const lines = valuesOf(response, gone);
  try {
    const first = (await lines.next()).value;
    if (response.statusCode !== 200) throw new ApiError(first as ErrorReply);
    const { id, disks } = first as ImportBegun;
    const over = new AbortController();
    const ending = target.lastOf?.(lines) ?? lines.next().then(({ value }) => value);
    const last = ending as Promise<ImportEnded<Created>>;
    const stop = (): void => over.abort();
    void last.then(stop, stop);
    signal.addEventListener('abort', stop, { once: true });
    const host = createClient([socketPath]);
    const cancel = (): void =>
      void host.call('DELETE /v1/imports/:vm', { vm: id }).catch(() => undefined);
    const write = (local: ImportBegun['disks']) => fill(local, over.signal);
    const writing = isRemote(socketPath)
      ? withTunnels(socketPath, { id, disks }, write)
      : write(disks);
    const failure = await writing.then(
      () => null,
      (error: unknown) => error as Error,
    );
    if (failure !== null || signal.aborted) {
      cancel();
      const end = await last.catch((error: unknown) => error);
      signal.throwIfAborted();
      throw causeOf(end, failure);
    }
    // A flush may wait for a host. The answer says whether a cancellation came in time.
    signal.addEventListener('abort', cancel, { once: true });
    await host.call('POST /v1/imports/:vm/finish', { vm: id }).catch(() => response.destroy());
    const end = await last.catch(() => Promise.reject(unknownOutcome(target)));
    if ('created' in end) return end.created;
    signal.throwIfAborted();
    throw new ApiError(end.ended);
  } finally {
    response.destroy();
  }
}

/** Writing fails when the host has ended the import, and then the host's reason says more. */
function causeOf(end: unknown, failure: Error | null): Error {
  if (end instanceof Error) return end;
  const error = new ApiError((end as { readonly ended: ErrorReply }).ended);
  return error.details?.kind === 'import-cancelled' ? (failure ?? error) : error;
}

function hostGone(socketPath: string, { unfinished }: Target): ApiError {
  return new ApiError({
    code: 'unreachable',
    message: `The host at ${socketPath} stopped answering during the import.`,
    todo: `The other hosts remove the unfinished ${unfinished} within a minute. Then run the command again.`,
  });
}

function unknownOutcome({ what, check }: Target): ApiError {
  return new ApiError({
    code: 'outcome-unknown',
    message: `The host stopped answering while it completed ${what}.`,
    todo: check,
  });
}

async function* valuesOf(response: IncomingMessage, gone: ApiError): AsyncGenerator<unknown> {
  try {
    for await (const line of linesOf(response, silenceMs, gone.message)) yield JSON.parse(line);
  } catch {
    // A broken connection and a closed one mean the same here.
  }
  throw gone;
}

async function post(
  socketPath: string,
  request: ApiRequest,
  gone: ApiError,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  signal.throwIfAborted();
  const call = begin(socketPath, request);
  using silence = setTimeout(() => call.destroy(), silenceMs);
  using _listener = addAbortListener(signal, () => call.destroy());
  call.on('information', () => silence.refresh());
  return await responseTo(call, request.body).catch(() => {
    throw signal.aborted ? signal.reason : gone;
  });
}
