// Feature levels: which formats and features every host of a cluster understands. Single objects ask for more through
// their `needs`. See docs/internals/protocols/feature-levels.md.

import { HoldfastError } from './errors.ts';
import { packetFilterNeed } from './network/card-security.ts';
import { crc32 } from './primitives/crc32.ts';
import type { ObjectRecord } from './record.ts';
import { savedMemoryNeed } from './snapshots/saved-memory.ts';
import { standbyNeed } from './standby/standby.ts';
import { rbdNeed } from './storage/storage.ts';
import { version } from './version.ts';
import { firmwareNeed } from './vm/firmware.ts';
import { settingKeys, settingNeeds } from './vm/settings/values.ts';
import { snapshotsNeed } from './vm/snapshot.ts';
import { scratchNeed } from './vm/vm.ts';

/** The highest level that this build supports. */
export const supportedLevel = 8;

/** The lowest level at which this build runs: that of the last release. `host upgrade-data` takes older data there. */
export const oldestLevel = 7;

/** The entries of a record's `needs` that this build understands. */
export const knownNeeds: readonly string[] = [
  rbdNeed,
  ...settingNeeds(settingKeys),
  firmwareNeed,
  scratchNeed,
  snapshotsNeed,
  savedMemoryNeed,
  standbyNeed,
  packetFilterNeed,
];

export type Build = {
  readonly version: string;
  readonly supportedLevel: number;
};

export const thisBuild: Build = { version, supportedLevel };

/** Where a cluster is in its upgrade. Both numbers only grow, and `level` never exceeds `floor`. */
export type Levels = {
  /** Builds that support less are locked out. */
  readonly floor: number;
  /** Features of this level may be used. */
  readonly level: number;
};

/** Stands for levels that are not recorded. */
export const noLevels: Levels = { floor: 0, level: 0 };

export const newClusterLevels: Levels = { floor: supportedLevel, level: supportedLevel };

export function isLevel(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

/** Returns the levels in a message or file; null if it has none that make sense. */
export function readLevels(value: unknown): Levels | null {
  const { floor, level } = (value ?? {}) as Partial<Record<keyof Levels, unknown>>;
  return isLevel(floor) && isLevel(level) && level <= floor ? { floor, level } : null;
}

/** Returns the content of a level file. It has a checksum, because one wrong digit would enable features. */
export function formatLevelFile({ floor, level }: Levels): string {
  return `${JSON.stringify({ floor, level, checksum: checksumOf({ floor, level }) })}\n`;
}

/** Returns null if the file is damaged. */
export function parseLevelFile(text: string): Levels | null {
  try {
    const content = JSON.parse(text) as { readonly checksum?: unknown };
    const levels = readLevels(content);
    return levels !== null && content.checksum === checksumOf(levels) ? levels : null;
  } catch {
    return null;
  }
}

function checksumOf({ floor, level }: Levels): number {
  return crc32(new TextEncoder().encode(`${floor} ${level}`));
}

/** The error of a build that finds data of a cluster that has locked it out. `what` begins the message. */
export function buildTooOld(what: string, floor: number, build: Build): HoldfastError {
  return new HoldfastError(
    'bad-request',
    `${what} requires feature level ${floor}, and Holdfast ${build.version} supports only level ${build.supportedLevel}`,
    {
      hint: 'Install the release that the other hosts run. A finished upgrade cannot be rolled back.',
    },
  );
}

const knownKinds: readonly string[] = ['namespace', 'disk', 'tombstone'];

/** Returns what a newer build has put into the record that this one must not ignore, such as `feature "uefi"`; null if
 * there is nothing. */
export function unsupportedIn({ kind, needs }: ObjectRecord): string | null {
  if (!knownKinds.includes(kind)) return `record kind "${kind}"`;
  const need = needs?.find((one) => !knownNeeds.includes(one));
  return need === undefined ? null : `feature "${need}"`;
}
