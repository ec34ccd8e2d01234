// Uploads images into a new VM or the library. The host removes what is unfinished if the import's connection closes early.

import { type ApiRequest, requestOf } from '../../../src/api/routes/call.ts';
import { imageDisk } from '../../../src/model/images/image.ts';
import { mapInPool } from '../../../src/model/primitives/pool.ts';
import type { TrialEnded, TrialNews, TrialRequestBody } from '../../../src/schema/import/trial.ts';
import type { ImportBegun, ImportEnded } from '../../../src/schema/vm/vm-change.ts';
import type { VmRequestBody } from '../../../src/schema/vm/vm-request.ts';
import { ApiError, call, noteChange, send } from '../api/client.ts';
import { type Image, lengthOf, type Part } from './image.ts';
import { PartSizer } from './part-sizer.ts';

const partsInFlight = 3;
const progressIntervalMs = 500;

async function* jsonLines(response: Response): AsyncGenerator<unknown, void> {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader?.read(); chunk && !chunk.done; chunk = await reader?.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) if (line !== '') yield JSON.parse(line);
  }
}

export interface Uploaded {
  readonly disk: string;
  /** Of all images together. */
  readonly fraction: number;
}

async function* partsOf(
  images: ReadonlyMap<string, Image>,
  sizer: PartSizer,
): AsyncGenerator<Part & Uploaded> {
  const totalBytes = [...images.values()].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  let doneBytes = 0;
  for (const [disk, image] of images) {
    for await (const whole of image.parts()) {
      for (const part of sizer.split(whole))
        yield { ...part, disk, fraction: (doneBytes + part.offset) / totalBytes };
    }
    doneBytes += image.sizeBytes;
  }
}

/** `images` are by the names of the disks. */
export function importVm(
  body: VmRequestBody,
  images: ReadonlyMap<string, Image>,
  ...rest: Following
): Promise<object> {
  return runImport(requestOf('POST /v1/imports', { body }), images, ...rest);
}

/** Like `importVm`, for a trial. Resolves when that is over. */
export function tryImport(
  body: TrialRequestBody,
  onNews: (news: TrialNews) => void,
  images: ReadonlyMap<string, Image>,
  ...rest: Following
): Promise<object> {
  return runImport(requestOf('POST /v1/import-trials', { body }), images, ...rest, onNews);
}

export function importImage(
  wanted: { name: string; policy?: string | undefined },
  image: Image,
  ...rest: Following
): Promise<object> {
  const { format, sizeBytes, fileName: source = '' } = image;
  const body = { ...wanted, kind: format === 'iso' ? 'iso' : 'disk', sizeBytes, source } as const;
  return runImport(
    requestOf('POST /v1/image-imports', { body }),
    new Map([[imageDisk, image]]),
    ...rest,
  );
}

type Following = [onProgress: (uploaded: Uploaded) => void, cancelled: AbortSignal];

async function untilEnd(
  lines: AsyncIterable<unknown>,
  onNews?: (news: TrialNews) => void,
): Promise<object> {
  for await (const line of lines as AsyncIterable<ImportEnded | TrialNews | TrialEnded>) {
    if ('ended' in line) throw new ApiError(500, line.ended);
    if ('created' in line) return noteChange(line.created);
    if ('removed' in line) return line;
    onNews?.(line);
  }
  throw new Error(`The connection to the host ended during the ${onNews ? 'trial' : 'upload'}.`);
}

/** Resolves with what was created. */
async function runImport(
  begin: ApiRequest,
  images: ReadonlyMap<string, Image>,
  onProgress: (uploaded: Uploaded) => void,
  cancelled: AbortSignal,
  onNews?: (news: TrialNews) => void,
): Promise<object> {
  const ended = new AbortController();
  const signal = AbortSignal.any([cancelled, ended.signal]);
  const warn = (event: Event) => event.preventDefault();
  addEventListener('beforeunload', warn);
  try {
    const lines = jsonLines(await send(begin, { signal }));
    const { id } = (await lines.next()).value as ImportBegun;
    const outcome = untilEnd(lines, onNews);
    const sizer = new PartSizer();
    let shownAt = -Infinity;
    const upload = async ({ disk, offset, bytes, fraction }: Part & Uploaded): Promise<void> => {
      signal.throwIfAborted();
      if (performance.now() > shownAt + progressIntervalMs) {
        shownAt = performance.now();
        onProgress({ disk, fraction });
      }
      if (lengthOf(bytes) === 0) return;
      const write = requestOf('PUT /v1/imports/:vm/disks/:disk', {
        vm: id,
        disk,
        query: { offset },
      });
      const sentAt = performance.now();
      await (await send({ ...write, body: bytes }, { signal })).text();
      sizer.sent(lengthOf(bytes), performance.now() - sentAt);
    };
    const uploaded = mapInPool(partsOf(images, sizer), partsInFlight, upload, { failFast: true });
    await Promise.race([outcome, uploaded]);
    onProgress({ disk: [...images.keys()].at(-1) ?? '', fraction: 1 });
    await call('POST /v1/imports/:vm/finish', { vm: id });
    return await outcome;
  } finally {
    removeEventListener('beforeunload', warn);
    ended.abort();
  }
}
