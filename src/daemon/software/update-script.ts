// Runs the update script so that it outlives the daemon, which the package's upgrade restarts. A shell around it holds a
// lock while it runs, and writes its exit status to a file; any later daemon reads both.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, open, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { flock } from '../../platform/linux/flock.ts';
import type { ScriptState } from '../../ports/host-software.ts';

const maxOutputBytes = 64 * 1024;

/** The script gets neither the lock nor the daemon's precedence. `$0` is the file for the status. */
const wrapper = `{ echo 0 >/proc/self/oom_score_adj; renice --priority 0 --pid $$; } >/dev/null 2>&1
umask 022
"$@" 3>&-
echo $? >"$0"`;

const environment = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  HOME: process.env['HOME'] ?? '/root',
  LANG: 'C.UTF-8',
  DEBIAN_FRONTEND: 'noninteractive',
};

export class UpdateScript {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** `command` is called only if the script is to start. */
  async run(name: string, command: () => Promise<readonly string[]>): Promise<ScriptState> {
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    await using lock = await open(this.#path('lock'), 'a');
    if (!flock(lock.fd, this.#path('lock'))) return 'running';
    if ((await this.#read('run')) !== name)
      return await this.#start(name, await command(), lock.fd);
    const status = await this.#read('status');
    return /^\d+\n$/.test(status) ? { status: Number(status) } : 'lost';
  }

  async output(): Promise<string> {
    await using log = await open(this.#path('log')).catch(() => null);
    if (log === null) return '';
    const position = Math.max(0, (await log.stat()).size - maxOutputBytes);
    const { buffer, bytesRead } = await log.read({
      buffer: Buffer.alloc(maxOutputBytes),
      position,
    });
    return buffer.toString('utf8', 0, bytesRead);
  }

  async #start(name: string, command: readonly string[], lock: number): Promise<ScriptState> {
    await rm(this.#path('status'), { force: true });
    await writeFile(this.#path('run'), name);
    await using log = await open(this.#path('log'), 'w', 0o600);
    const child = spawn('/bin/sh', ['-c', wrapper, this.#path('status'), ...command], {
      cwd: '/',
      env: environment,
      detached: true,
      stdio: ['ignore', log.fd, log.fd, lock],
    });
    child.unref();
    await once(child, 'spawn');
    return 'running';
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }

  #read(name: string): Promise<string> {
    return readFile(this.#path(name), 'utf8').catch(() => '');
  }
}
