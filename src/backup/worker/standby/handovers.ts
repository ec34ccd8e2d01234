// The log of handovers: one sealed file for each entry, which is never changed or removed.

import type { Handover } from '../../../model/backup/handover.ts';
import { handoverIn } from '../../../model/backup/stored-lineage.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { unlessDamaged } from '../files.ts';
import type { Job } from '../job.ts';
import { readSealed } from '../manifest.ts';
import type { Repository } from '../repository.ts';
import { forEachAtOnce, handoverName } from '../store/store.ts';

const maxBytes = 4096;

export async function lastHandovers(
  repository: Repository,
  job: Job,
  origins: readonly string[] | null = null,
): Promise<Handover[]> {
  const wanted = origins && new Set(origins);
  const last = new Map<string, number>();
  for (const name of await repository.store.handovers()) {
    const [origin = '', number] = name.split('.');
    if (wanted?.has(origin) === false) continue;
    last.set(origin, Math.max(Number(number), last.get(origin) ?? 0));
  }
  const found: Handover[] = [];
  await forEachAtOnce(last, job, async (place) => found.push(await read(repository, ...place)));
  return found;
}

export async function addHandover(repository: Repository, entry: Handover): Promise<Handover> {
  const name = `${entry.origin}.${entry.number}`;
  if (!handoverName.test(name))
    throw new HoldfastError('bad-request', `${JSON.stringify(name)} cannot name a handover`);
  const file = `handovers/${name}`;
  const sealed = repository.codec.seal(file, Buffer.from(JSON.stringify(entry)));
  await repository.store.writeOnce(file, sealed);
  return read(repository, entry.origin, entry.number);
}

async function read(repository: Repository, origin: string, number: number): Promise<Handover> {
  const file = `handovers/${origin}.${number}`;
  const data = await unlessDamaged(() => readSealed(repository, file, file, maxBytes));
  try {
    const entry = handoverIn(JSON.parse(String(data)), origin, number);
    if (entry !== null) return entry;
  } catch {
    // It is reported as damaged, so that the entries of other VMs can still be read.
  }
  return { origin, number, kind: 'damaged', vm: '', cluster: '', at: 0, backup: null };
}
