// Runs one of the host's short-lived programs, such as `ip`, without a shell. Not with `execa`, which would add 20 ms of CPU
// time to each start of a daemon.

import { type ExecFileException, execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { installCommand } from '../model/debian-packages.ts';

export interface ToolOptions {
  readonly cwd?: string;
  readonly env?: Readonly<NodeJS.ProcessEnv>;
  /** 0: no limit. */
  readonly timeoutMs?: number;
  readonly input?: string;
  readonly signal?: AbortSignal;
  /** The program is killed if this process dies. */
  readonly endsWithCaller?: boolean;
}

const defaultTimeoutMs = 10_000;
/** How `setpriv` exits if it cannot find the program. */
const notFoundStatus = 127;
const maxOutputBytes = 64 * 1024 * 1024;
/** Debian leaves these out of the PATH of users other than root. */
const systemPath = '/usr/sbin:/sbin';

export function toolEnvironment(): Record<string, string> {
  return { PATH: `${process.env['PATH'] ?? '/usr/bin:/bin'}:${systemPath}`, LC_ALL: 'C' };
}

/** Its message names the program and its complaint. */
export interface ToolError extends Error {
  readonly isMissing: boolean;
  /** The complaint alone, on one line. */
  readonly said: string;
  readonly stdout: string;
}

/** Resolves with the program's output. Rejects with a `ToolError`. */
export function runTool(...call: Parameters<typeof toolBytes>): Promise<string> {
  return toolBytes(...call).then(String);
}

export async function toolBytes(
  program: string,
  args: readonly string[],
  { cwd, env, input, signal, endsWithCaller, timeoutMs = defaultTimeoutMs }: ToolOptions = {},
): Promise<Buffer> {
  const options = { cwd, env: { ...toolEnvironment(), ...env }, encoding: 'buffer' } as const;
  const limits = {
    signal,
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
    maxBuffer: maxOutputBytes,
  } as const;
  try {
    const [file, argv] = endsWithCaller
      ? ['setpriv', ['--pdeathsig', 'KILL', '--', program, ...args]]
      : [program, args];
    const running = promisify(execFile)(file, argv, { ...options, ...limits });
    // A program that ends early says why.
    if (input !== undefined) running.child.stdin?.on('error', () => {}).end(input);
    return (await running).stdout;
  } catch (cause) {
    const { code, killed, message, stdout = '', stderr = '' } = cause as ExecFileException;
    const isMissing = code === (endsWithCaller ? notFoundStatus : 'ENOENT');
    const install = installCommand([program]);
    let said = String(stderr).trim().replaceAll('\n', '; ') || message;
    if (killed && code === null) said = `it did not finish within ${timeoutMs / 1000} s`;
    if (isMissing) said = `it is not installed${install === '' ? '' : ` (${install})`}`;
    const error = new Error(`${program} failed: ${said}`, { cause });
    throw Object.assign(error, { isMissing, said, stdout: String(stdout) }) satisfies ToolError;
  }
}
