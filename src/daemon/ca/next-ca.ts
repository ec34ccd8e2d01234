// The file that holds all of an unfinished rotation of the CA. It is a redo log: once it says `done`, it overrides the
// host's keys and certificates, until they have all been replaced.

import { readFile, realpath, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type CaPhase, caPhases } from '../../model/ca-rotation.ts';
import { HoldfastError, ifMissing } from '../../model/errors.ts';
import { smallFile, syncFolder, writeFileDurably } from '../../platform/disk/durable-file.ts';
import type { TlsCredentials } from '../../platform/net/identity.ts';
import { isIssuedFor } from '../../platform/net/pki.ts';
import { isCaKey, sharedCaKeyPath } from '../ca-key.ts';
import type { HostConfig } from '../config.ts';

type Place = Pick<HostConfig, 'dataDir' | 'tls'>;

export interface NextCa extends TlsCredentials {
  readonly phase: CaPhase;
  /** Only on the host that has started the rotation. */
  readonly caKey?: string | undefined;
}

const pathOf = ({ dataDir }: Place): string => join(dataDir, 'ca-rotation.json');

export async function readNextCa(place: Place): Promise<NextCa | null> {
  const text = await smallFile(pathOf(place)).read();
  if (text === null) return null;
  try {
    const next = JSON.parse(text) as NextCa;
    const fits = await isIssuedFor(next.ca, next.certificate, next.key);
    const hasGoodCaKey = next.caKey === undefined || (await isCaKey(next.ca, next.caKey));
    if (fits && hasGoodCaKey && caPhases.includes(next.phase)) return next;
  } catch {
    // The parser's error would quote the keys.
  }
  throw new HoldfastError('bad-request', `${pathOf(place)} is damaged`, {
    hint: 'Delete it, start the daemon, and enrol the host again with `holdfast cluster rotate-ca`.',
  });
}

export async function saveNextCa(place: Place, next: NextCa | null): Promise<void> {
  if (next !== null) return writeFileDurably(pathOf(place), JSON.stringify(next));
  await rm(pathOf(place), { force: true });
  await syncFolder(place.dataDir);
}

/** Finds a read-only directory before the point of no return. */
export async function assertReplaceable({ tls }: Place): Promise<void> {
  const paths = await Promise.all([tls.key, tls.certificate, tls.ca].map((path) => realpath(path)));
  if (new Set(paths).size < paths.length) {
    const text = '`tls.ca`, `tls.key` and `tls.certificate` must be three files';
    throw new HoldfastError('conflict', text);
  }
  for (const path of paths) await replace(path, await readFile(path, 'utf8'));
}

/** May be interrupted anywhere, and repeated. */
export async function installNextCa(place: Place, next: NextCa): Promise<void> {
  const { dataDir, tls } = place;
  await replace(tls.key, next.key);
  await replace(tls.certificate, next.certificate);
  for (const path of [tls.caKey ?? [], sharedCaKeyPath(dataDir)].flat()) {
    const key = await readFile(path, 'utf8').catch(ifMissing(null));
    // A key that cannot be deleted is ignored, since it no longer fits.
    if (key !== null && !(await isCaKey(next.ca, key))) await rm(path).catch(() => {});
  }
  if (next.caKey !== undefined) await writeFileDurably(sharedCaKeyPath(dataDir), next.caKey);
  await replace(tls.ca, next.ca);
  await saveNextCa(place, null);
}

async function replace(link: string, content: string): Promise<void> {
  const path = await realpath(link);
  await writeFileDurably(path, content, (await stat(path)).mode & 0o777);
}
