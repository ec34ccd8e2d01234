// The ways in which a file system check, a bad copy or a drive's firmware damages one file.

import {
  closeSync,
  copyFileSync,
  openSync,
  readSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync,
} from 'node:fs';

export interface Victim {
  readonly path: string;
  /** A copy of the file from an earlier time. */
  readonly older: string;
  /** A file of the same kind that belongs to another VM, host or cluster. It is only read. */
  readonly like: string;
  /** The byte at which the file is cut, zeroed or flipped. Default: its middle. */
  readonly offset?: number;
}

const blockBytes = 4096;

const offsetIn = ({ path, offset }: Victim): number =>
  offset ?? Math.floor(statSync(path).size / 2);

/** Changes a range in place, so that a sparse file stays sparse. */
function edit(path: string, start: number, length: number, change: (bytes: Buffer) => void): void {
  const file = openSync(path, 'r+');
  try {
    const bytes = Buffer.alloc(length);
    const count = readSync(file, bytes, 0, length, start);
    change(bytes);
    writeSync(file, bytes, 0, count, start);
  } finally {
    closeSync(file);
  }
}

export const damages = {
  deleted: ({ path }: Victim): void => rmSync(path),
  empty: ({ path }: Victim): void => truncateSync(path, 0),
  cut: (victim: Victim): void => truncateSync(victim.path, offsetIn(victim)),
  'a zeroed block': (victim: Victim): void => {
    const start = Math.floor(offsetIn(victim) / blockBytes) * blockBytes;
    edit(victim.path, start, blockBytes, (bytes) => bytes.fill(0));
  },
  'a flipped bit': (victim: Victim): void =>
    edit(victim.path, offsetIn(victim), 1, (bytes) => bytes.writeUInt8(bytes.readUInt8() ^ 1)),
  'an older version': ({ path, older }: Victim): void => copyFileSync(older, path),
  'swapped with its like': ({ path, like }: Victim): void => copyFileSync(like, path),
} as const;

export type Damage = keyof typeof damages;

export const damageNames = Object.keys(damages) as readonly Damage[];
