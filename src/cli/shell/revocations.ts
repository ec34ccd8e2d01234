// What this machine knows of a cluster's revoked certificates. It is kept in one file for each CA, which outlives logins.
// Commands only append to it, so two that run at once lose nothing.

import { createHash } from 'node:crypto';
import { appendFile, mkdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fetchRevocations } from '../../api/client/remote/revocations.ts';
import {
  isClusterCa,
  registerRemote,
  registerRevocations,
} from '../../api/client/remote/transport.ts';
import {
  formatRevocations,
  parseRevocations,
  type RevocationList,
} from '../../model/revocation.ts';

/** A command waits for two hosts, so that one cannot hide its own revocation. A login waits for all. */
const timeouts = {
  command: { hosts: 2, timeoutMs: 1000 },
  login: { hosts: Number.POSITIVE_INFINITY, timeoutMs: 5000 },
};

interface Sources {
  readonly urls: readonly string[];
  readonly ca: string | null;
  /** A list that the user has given. */
  readonly revoked?: string | undefined;
}

/** From now on the client refuses what the file or any source revokes. The URLs are left registered without a token. */
export async function learnRevocations(
  configFolder: string,
  { urls, ca, revoked = '' }: Sources,
  occasion: keyof typeof timeouts,
): Promise<void> {
  if (ca === null || !isClusterCa(ca)) return;
  const file = join(configFolder, 'revoked', createHash('sha256').update(ca).digest('hex'));
  const saved = (await readFile(file, 'utf8').catch(() => '')).split('\n');
  registerRevocations(ca, merged([...saved, revoked]));
  for (const url of urls) registerRemote(url, { ca, token: null });
  const { hosts, timeoutMs } = timeouts[occasion];
  const known = merged([...saved, revoked, ...(await fetchRevocations(urls, hosts, timeoutMs))]);
  registerRevocations(ca, known);
  if (formatRevocations(known) === formatRevocations(merged(saved))) return;
  try {
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    await appendFile(file, `\n${formatRevocations(known)}`);
  } catch {
    // A login in a read-only folder keeps working: each command asks again.
  }
}

/** Skips a line that was written in part. */
function merged(lists: readonly string[]): RevocationList {
  const valid = lists.filter((list) => parseRevocations(list) !== null);
  return parseRevocations(valid.join('\n')) as RevocationList;
}
