// A guestfish process, which runs the libguestfs appliance: a small VM whose kernel mounts the guest's file systems.
// All that it prints is untrusted.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import type { Readable } from 'node:stream';
import { HoldfastError } from '../../../model/errors.ts';
import { hexEscaped, textOf } from './names.ts';

/** guestfish would take what follows the first 8191 bytes of a line for another command. */
const maxLineBytes = 8000;
const maxOutputBytes = 64 * 2 ** 20;
/** A boot or the replay of a journal may be emulated, and read from a distant repository. */
const timeoutMs = 600_000;

/** A command has failed, and the next one may work. */
export class CommandError extends Error {}

export function helperFailure(reason: string): HoldfastError {
  const text = `libguestfs, which reads the files, has failed: ${reason}`;
  return new HoldfastError('files-unreadable', text, {
    hint: 'If it fails again, run `libguestfs-test-tool` (from libguestfs-tools) on the host.',
  });
}

const complaintIn = (output: Buffer): string =>
  textOf(
    output
      .toString('latin1', 0, 2 * maxLineBytes)
      .replaceAll(/^libguestfs: (warning: .*|error: )/gm, '')
      .replaceAll(/[ \t\n]+/g, ' ')
      .trim(),
  );

export class Guestfish {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #stdout: AsyncIterator<Buffer>;
  readonly #stderr: AsyncIterator<Buffer>;
  readonly #onFailure: (error: HoldfastError) => void;

  /** After `onFailure`, no command works. */
  constructor(
    [program = '', ...args]: readonly string[],
    env: NodeJS.ProcessEnv,
    onFailure: (error: HoldfastError) => void,
  ) {
    const chunksOf = (stream: Readable): AsyncIterator<Buffer> => stream[Symbol.asyncIterator]();
    this.#child = spawn(program, args, { env, detached: true });
    this.#child.on('error', ({ message }) => onFailure(helperFailure(message)));
    this.#child.stdin.on('error', () => undefined);
    this.#stdout = chunksOf(this.#child.stdout);
    this.#stderr = chunksOf(this.#child.stderr);
    this.#onFailure = onFailure;
  }

  /** One at a time. The arguments are raw strings. */
  async run(command: string, ...args: readonly string[]): Promise<Buffer> {
    const quoted = args.map((raw) => `"${raw.replaceAll(/[^\w ./:\x80-\xff-]/g, hexEscaped)}"`);
    const line = [command, ...quoted].join(' ');
    if (line.length > maxLineBytes) throw new CommandError('File name too long');
    const { output, complaint } = await this.#exchange(line);
    if (complaint === '') return output;
    if ((await this.#exchange('ping-daemon')).complaint !== '') throw this.#fail(complaint);
    throw new CommandError(complaint);
  }

  /** Also ends QEMU, which is in its process group. */
  kill(): void {
    const { pid, exitCode, signalCode } = this.#child;
    if (pid !== undefined && (exitCode ?? signalCode) === null) process.kill(-pid, 'SIGKILL');
  }

  /** A random word ends both outputs: it is echoed, and refused as a command. A dash makes guestfish outlive an error. */
  async #exchange(line: string): Promise<{ output: Buffer; complaint: string }> {
    const word = randomBytes(16).toString('hex');
    this.#child.stdin.write(`-${line}\necho ${word}\n-${word}\n`, 'latin1');
    const timer = setTimeout(() => this.#fail(`no answer for ${timeoutMs / 1000} s`), timeoutMs);
    const [output, errors] = await Promise.all([
      this.#readUntil(this.#stdout, `${word}\n`),
      this.#readUntil(this.#stderr, `${word}: unknown command\n`),
    ]).finally(() => clearTimeout(timer));
    const complaint = complaintIn(errors.bytes);
    if (!output.isWhole || !errors.isWhole) throw this.#fail(complaint || 'it has exited');
    return { output: output.bytes, complaint };
  }

  async #readUntil(
    source: AsyncIterator<Buffer>,
    end: string,
  ): Promise<{ bytes: Buffer; isWhole: boolean }> {
    const chunks: Buffer[] = [];
    let length = 0;
    for (let tail = ''; tail !== end;) {
      const next = await source.next();
      if (next.done === true) return { bytes: Buffer.concat(chunks), isWhole: false };
      chunks.push(next.value);
      length += next.value.length;
      if (length > maxOutputBytes) throw this.#fail('its answer is too long');
      tail = (tail + next.value.subarray(-end.length).toString('latin1')).slice(-end.length);
    }
    return { bytes: Buffer.concat(chunks, length - end.length), isWhole: true };
  }

  #fail(reason: string): HoldfastError {
    const error = helperFailure(reason);
    this.#onFailure(error);
    this.kill();
    return error;
  }
}
