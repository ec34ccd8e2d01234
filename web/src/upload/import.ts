// Creates a VM with an image on one of its disks. The host removes the VM if the import's connection closes early.

import type { ImportBegun, ImportEnded } from '../../../src/api/schema/vm-change.ts';
import type { VmRequestBody } from '../../../src/api/schema/vm-request.ts';
import { ApiError, api, path, send } from '../api/client.ts';
import type { Image } from './image.ts';

const partsInFlight = 2;

async function* jsonLines(response: Response): AsyncGenerator<unknown, void> {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader?.read(); chunk && !chunk.done; chunk = await reader?.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) if (line !== '') yield JSON.parse(line);
  }
}

export async function importVm(
  body: VmRequestBody,
  image: Image,
  onProgress: (fraction: number) => void,
  cancelled: AbortSignal,
): Promise<void> {
  const ended = new AbortController();
  const signal = AbortSignal.any([cancelled, ended.signal]);
  const warn = (event: Event) => event.preventDefault();
  addEventListener('beforeunload', warn);
  try {
    const lines = jsonLines(await send('POST', '/v1/imports', { body, signal }));
    const { id } = (await lines.next()).value as ImportBegun;
    const outcome = lines.next().then(({ value }) => {
      const last = value as ImportEnded | undefined;
      if (last === undefined)
        throw new Error('The connection to the host ended during the upload.');
      if ('ended' in last) throw new ApiError(500, last.ended);
    });
    const disk = image.format === 'iso' ? 'cdrom' : 'disk0';
    const parts = image.parts();
    const upload = async (): Promise<void> => {
      for (let part = await parts.next(); !part.done; part = await parts.next()) {
        signal.throwIfAborted();
        const { offset, bytes } = part.value;
        onProgress(offset / image.sizeBytes);
        if (bytes.every((byte) => byte === 0)) continue;
        const url = path`/v1/imports/${id}/disks/${disk}?offset=${offset}`;
        await (await send('PUT', url, { body: bytes, signal })).text();
      }
    };
    await Promise.race([outcome, Promise.all(Array.from({ length: partsInFlight }, upload))]);
    onProgress(1);
    await api.post(path`/v1/imports/${id}/finish`);
    await outcome;
  } finally {
    removeEventListener('beforeunload', warn);
    ended.abort();
  }
}
