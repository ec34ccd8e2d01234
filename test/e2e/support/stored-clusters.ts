// What the stored cluster of each release contains. scripts/store-release.ts makes these fixtures with the release's own
// program, and test/e2e/stored-releases.test.ts opens them.

import { execFileSync } from 'node:child_process';
import { get } from 'node:http';
import { json } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';

export interface Release {
  readonly version: string;
  readonly commit: string;
  readonly level: number;
}

export const releases: readonly Release[] = [
  { version: '0.1.0', commit: 'fea5fc9', level: 0 },
  { version: '0.2.0', commit: '8b74208f0', level: 1 },
  { version: '0.3.0', commit: 'a147899b', level: 2 },
  { version: '0.4.0', commit: 'f99d5dc0', level: 3 },
  { version: '0.5.0', commit: 'a2c23b60', level: 4 },
  { version: '0.6.0', commit: 'd83886bd', level: 5 },
  { version: '0.7.0', commit: '0b117d693', level: 6 },
  { version: '0.8.0', commit: 'fb666b244', level: 7 },
];

export const hosts = ['host-1', 'host-2', 'host-3'];
export const login = { user: 'alice', password: 'a password of the fixture' };

export const archiveOf = ({ version }: Release): string =>
  fileURLToPath(new URL(`../../fixtures/releases/${version}.tar.xz`, import.meta.url));

export function unpackFixture(release: Release, folder: string, ...names: string[]): void {
  execFileSync('tar', ['-xJf', archiveOf(release), '--no-same-owner', ...names], { cwd: folder });
}

/** The member lists have these loopback addresses, which no other `RealCluster` draws. */
export const networkOf = ({ level }: Release): string => `127.255.${level}`;

/** Snapshots, saved memory, backups and users came with this level. */
export const isComplete = ({ level }: Release): boolean => level >= 2;

/** What an archive's `facts.json` has. */
export interface Facts {
  /** The release's own replies, by path. */
  readonly replies: Readonly<Record<string, unknown>>;
  /** The host whose replica of `data/disk0` has missed the last writes. */
  readonly staleHost: string;
}

const MiB = 2 ** 20;
const blockBytes = 4096;

/** Each block names itself, so that it compresses well and fits nowhere else. */
function blocks(label: string, sizeBytes: number): Buffer {
  const bytes = Buffer.alloc(sizeBytes);
  for (let at = 0; at < sizeBytes; at += blockBytes)
    bytes.fill(`${label} ${at}\n`, at, at + blockBytes);
  return bytes;
}

/** A guest that writes `booted` to its serial port once, and then `tick` at each timer interrupt. */
export const guestSays = { booted: '@', tick: '~' };

function bootSector(): Buffer {
  const sector = Buffer.alloc(512);
  const code = [
    'baf803', // mov dx, 0x3f8
    'b040ee', // mov al, '@'; out dx, al
    'b07efb', // mov al, '~'; sti
    'f4ee', //   again: hlt; out dx, al
    'ebfc', //   jmp again
  ];
  sector.write(code.join(''), 'hex');
  sector.write('55aa', 510, 'hex');
  return sector;
}

export type Write = readonly [offset: number, bytes: Buffer];

/** The first and the later writes to the disk of each VM. Both disks keep a hole at their end. */
export const disks = {
  web: {
    sizeBytes: 2 * MiB,
    first: [0, Buffer.concat([bootSector(), blocks('web first', MiB)])],
    later: [MiB / 2 + 512, blocks('web later', MiB / 4)],
  },
  data: {
    sizeBytes: 4 * MiB,
    first: [0, blocks('data first', 3 * MiB)],
    later: [MiB / 2, blocks('data later', MiB)],
  },
} as const satisfies Record<string, { sizeBytes: number; first: Write; later: Write }>;

export function contentOf(vm: keyof typeof disks, upTo: 'first' | 'later'): Buffer {
  const { sizeBytes, first, later } = disks[vm];
  const content = Buffer.alloc(sizeBytes);
  for (const [offset, bytes] of upTo === 'first' ? [first] : [first, later])
    bytes.copy(content, offset);
  return content;
}

/** The reply of a daemon of any release, as it was sent. */
export function replyOf(socketPath: string, path: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    get({ socketPath, path }, (response) => resolve(json(response))).on('error', reject);
  });
}
