// Makes the backup of a large, full disk without reading one. Its map and its list of packs are real, with random chunk ids,
// and its packs are sparse files. That is enough for a parent, whose unchanged chunks the next backup does not read.

import { randomBytes } from 'node:crypto';
import { truncateSync } from 'node:fs';
import { chunksPerSegment, MapWriter, segmentBytes } from '../../src/backup/worker/disk-map.ts';
import { type PackUse, sealJson } from '../../src/backup/worker/manifest.ts';
import { Repository } from '../../src/backup/worker/repository.ts';
import type { RepositoryAccess } from '../../src/model/backup/backup.ts';
import { newHeader } from './engine.ts';

/** As for data that compresses to half. */
const segmentsPerPack = 2;
const leastBlobBytes = 33_000;

export async function writeLargeParent(at: RepositoryAccess, sizeBytes: number) {
  const { signal } = new AbortController();
  const job = { signal, async step() {}, async confirm() {}, progress() {} };
  const repository = await Repository.open(at, job, { create: true });
  const header = newHeader();
  const draft = await repository.store.begin(header.id);
  const map = new MapWriter(repository, draft, header.id, 0);
  const packs: PackUse[] = [];
  for (let index = 0; index * segmentBytes < sizeBytes;) {
    const { id: pack, output } = await draft.createPack();
    let usedBytes = 0;
    for (const end = index + segmentsPerPack; index < end; index++) {
      const random = randomBytes(32 * chunksPerSegment);
      const entries = Array.from({ length: chunksPerSegment }, (_, chunk) => {
        const blob = { pack, offset: usedBytes, length: leastBlobBytes + random.readUInt8(chunk) };
        usedBytes += blob.length;
        return { id: random.toString('hex', 32 * chunk, 32 * (chunk + 1)), blob, patch: null };
      });
      await map.add({ index, entries });
    }
    await output.finish();
    truncateSync(`${at.path}/packs/${pack}`, usedBytes);
    packs.push({ id: pack, sizeBytes: usedBytes, usedBytes });
  }
  await map.finish();
  const list = draft.createFile('packs');
  await list.append(sealJson(repository, header.id, 'packs', packs));
  await list.finish();
  const manifest = {
    ...header,
    ...{ incremental: false, readBytes: sizeBytes, changedBytes: 0, storedBytes: 0 },
    disks: [{ name: 'disk0', sizeBytes, ...map.summary }],
    definition: {},
  };
  await draft.publish(sealJson(repository, header.id, 'manifest', manifest), job);
  repository.close();
  return header;
}
