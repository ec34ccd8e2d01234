// Runs `qemu-img`, which reads and writes every image format for us.

import { createInterface } from 'node:readline';
import { UsageError } from '../../model/text/usage-error.ts';
import { spawnParser } from './confinement.ts';

export const exportFormats = ['raw', 'qcow2', 'vmdk', 'vhdx', 'vdi'] as const;
export const imageFormats = [...exportFormats, 'vhd'] as const;
export type ImageFormat = (typeof imageFormats)[number];

/** Returns the format that a file's extension names; null if it names none. */
export function formatOfName(file: string): ImageFormat | null {
  return exportFormats.find((format) => file.toLowerCase().endsWith(`.${format}`)) ?? null;
}

interface Outcome {
  /** Null if it was killed. */
  readonly status: number | null;
  /** What it wrote to standard error, on one line. */
  readonly stderr: string;
}

/** Output is handed over line by line, because a map of a large image does not fit into memory. */
export function qemuImg(
  args: readonly string[],
  onLine: (line: string) => void,
  signal?: AbortSignal,
): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const child = spawnParser('qemu-img', args, args[0] === 'convert');
    const kill = (): void => void child.kill('SIGKILL');
    if (signal?.aborted) kill();
    signal?.addEventListener('abort', kill, { once: true });
    let errorText = '';
    createInterface({ input: child.stdout }).on('line', onLine);
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      errorText = (errorText + text).slice(0, 4096);
    });
    child.once('error', (error: NodeJS.ErrnoException) => {
      const hint = 'Install it: `apt-get install qemu-utils`.';
      reject(error.code === 'ENOENT' ? new UsageError('qemu-img is not installed.', hint) : error);
    });
    child.once('close', (status) => {
      signal?.removeEventListener('abort', kill);
      const stderr = (errorText.split('\n')[0] ?? '').replace(/^qemu-img: /, '');
      resolve({ status, stderr });
    });
  });
}

/** `qemu-img convert`. `onProgress` gets the part that is done, from 0 to 1. */
export function convert(
  args: readonly string[],
  onProgress: (part: number) => void,
  signal: AbortSignal,
): Promise<Outcome> {
  const onLine = (line: string): void => {
    const percent = /\(([\d.]+)\/100%\)/.exec(line)?.[1];
    if (percent !== undefined) onProgress(Number(percent) / 100);
  };
  return qemuImg(['convert', '-p', ...args], onLine, signal);
}

/** Names an NBD export in a way that leaves no character of the path special. */
export function nbdImage(socket: string, name: string): string {
  const file = { driver: 'nbd', server: { type: 'unix', path: socket }, export: name };
  return `json:${JSON.stringify({ driver: 'raw', file })}`;
}
