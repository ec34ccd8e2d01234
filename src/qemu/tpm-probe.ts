// Starts swtpm as a guest's guard does (native/launcher/tpm.c): with an inherited control socket, in a folder `tpm`, and
// in the jail. A security policy can forbid each of these although swtpm is installed.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { toolJailOptions } from './jail/jailed-command.ts';
import type { JailSettings } from './jail/jailer.ts';

export interface Jail {
  readonly guardPath: string;
  readonly settings: JailSettings;
}

const timeoutMs = 30_000;
/** CMD_INIT without flags, at which swtpm writes its state. The reply is 0 or an error code. */
const initCommand = Buffer.from([0, 0, 0, 2, 0, 0, 0, 0]);
/** The guard passes on only the standard descriptors. */
const script = `cd "$0" && mkdir tpm && cd tpm &&
  exec swtpm socket --tpm2 --tpmstate dir=.,mode=0600 --ctrl type=unixio,clientfd=3 3<&1 >&2`;

/** Resolves with why swtpm does not work, or null. */
export async function tpmProblem(jail: Jail | null): Promise<string | null> {
  // /run if possible, because AppArmor's profile lets swtpm write anywhere in /tmp.
  await using home = await mkdtempDisposable('/run/holdfast-tpm-').catch(() =>
    mkdtempDisposable(join(tmpdir(), 'holdfast-tpm-')),
  );
  const args = ['-c', script, home.path];
  if (jail === null) return await initialise('/bin/sh', args);
  await mkdir(join(home.path, 'jail'));
  const options = [...toolJailOptions('swtpm', jail.settings), '--home', home.path];
  return await initialise(jail.guardPath, ['--tool', ...options, '--', '/bin/sh', ...args]);
}

async function initialise(program: string, args: readonly string[]): Promise<string | null> {
  const child = spawn(program, args, { timeout: timeoutMs, killSignal: 'SIGKILL' });
  await once(child, 'spawn'); // without free descriptors it has no streams
  // Node's pipes are Unix sockets, so this one carries both directions.
  const control = child.stdout as Duplex;
  const replies: Buffer[] = [];
  let complaint = '';
  child.stderr.on('data', (text) => (complaint += text));
  control.on('data', (reply: Buffer) => {
    replies.push(reply);
    child.kill('SIGKILL');
  });
  control.on('error', () => undefined).write(initCommand);
  await once(child, 'close');
  if (Buffer.concat(replies).equals(Buffer.alloc(4))) return null;
  const fallback = replies.length === 0 ? 'it does not answer' : 'it cannot create its state';
  return complaint.trim().split('\n')[0] || fallback;
}
