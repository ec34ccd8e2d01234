// Finds out whether a path is a file or a block device, in a child process. If an NFS server is down the `stat` may
// block forever, and would occupy one of this process's few file threads.

import { execFile } from 'node:child_process';

export type PathKind = 'file' | 'device';

export const notResponding = 'its storage is not responding';
/** After this time the `stat` is killed, so that a path that has since been remounted can be probed again. */
const killedAfterMs = 10_000;

const typeMask = 0o170_000;
const kindOfType: Readonly<Record<number, PathKind>> = { 0o100_000: 'file', 0o060_000: 'device' };

/** The kind of disk that lies at the path, or why a guest cannot have it as a disk. Symbolic links are followed. */
export function pathKind(path: string): Promise<PathKind | { readonly problem: string }> {
  const kind = new Promise<PathKind | { readonly problem: string }>((resolve) => {
    execFile(
      'stat',
      ['--dereference', '--format=%f %F', '--', path],
      { env: { ...process.env, LC_ALL: 'C' }, timeout: killedAfterMs, killSignal: 'SIGKILL' },
      (error, out, said) => {
        if (error?.killed === true) return resolve({ problem: notResponding });
        if (error !== null) return resolve({ problem: reasonOf(said) ?? error.message });
        const [mode = '', ...type] = out.trim().split(' ');
        const kind = kindOfType[Number.parseInt(mode, 16) & typeMask];
        resolve(
          kind ?? { problem: `it is a ${type.join(' ')}, not a regular file or block device` },
        );
      },
    );
  });
  // `execFile` throws if there is no memory for another process.
  return kind.catch((error: unknown) => ({ problem: String(error) }));
}

/** The system's error message, from the end of `stat: cannot statx 'PATH': No such file or directory`. */
function reasonOf(said: string): string | null {
  return said.trim().split(': ').at(-1) || null;
}
