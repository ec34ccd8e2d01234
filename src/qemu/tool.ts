// Runs one of the host's short-lived programs, such as `ip`, without a shell.

import { execFile } from 'node:child_process';
import { installCommand } from '../model/debian-packages.ts';

export interface ToolOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
  readonly input?: string;
}

const defaultTimeoutMs = 10_000;
const maxOutputBytes = 64 * 1024 * 1024;
/** Debian leaves these out of the PATH of users other than root. */
const systemPath = '/usr/sbin:/sbin';

export function toolEnvironment(): Record<string, string> {
  return { PATH: `${process.env['PATH'] ?? '/usr/bin:/bin'}:${systemPath}`, LC_ALL: 'C' };
}

/** Resolves with the program's output; rejects with an error that names the program and its complaint. */
export function runTool(
  program: string,
  args: readonly string[],
  { cwd, env, input, timeoutMs = defaultTimeoutMs }: ToolOptions = {},
): Promise<string> {
  const options = { cwd, env: { ...toolEnvironment(), ...env }, maxBuffer: maxOutputBytes };
  return new Promise((resolve, reject) => {
    const limit = { timeout: timeoutMs, killSignal: 'SIGKILL' } as const;
    const child = execFile(program, args, { ...options, ...limit }, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const said = stderr.trim().replaceAll('\n', '; ') || error.message;
      const isLate = error.killed === true && error.code === null;
      const complaint = isLate ? `it did not finish within ${timeoutMs / 1000} s` : said;
      const install = installCommand([program]);
      const missing = `it is not installed${install === '' ? '' : ` (${install})`}`;
      const why = error.code === 'ENOENT' ? missing : complaint;
      reject(new Error(`${program} failed: ${why}`, { cause: error }));
    });
    // A program that ends early says why.
    if (input !== undefined) child.stdin?.on('error', () => {}).end(input);
  });
}
