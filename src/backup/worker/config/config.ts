// The format of `repository.json`. It has version 1 until its key is changed, so that older releases can read it.

import { createHash } from 'node:crypto';
import { HoldfastError } from '../../../model/errors.ts';
import { configFile, unusable } from '../store/store.ts';

const format = 'holdfast-backup';
const newestVersion = 2;

/** The master key, encrypted with what a user's key and the salt give. */
export interface KeySlot {
  readonly salt: string;
  readonly masterKey: string;
}

/** Without slots, the user's key and the salt give the master key itself. */
export type Encryption =
  | { readonly salt: string; readonly keyCheck: string; readonly slots?: undefined }
  | { readonly slots: readonly KeySlot[]; readonly keyCheck: string };

export interface Config {
  readonly id: string;
  readonly encryption: Encryption | null;
}

const versionOf = ({ encryption }: Config): number => (encryption?.slots === undefined ? 1 : 2);

function fieldsOf({ id, encryption }: Config): string[] {
  if (encryption === null) return [id];
  if (encryption.slots === undefined) return [id, encryption.salt, encryption.keyCheck];
  return [
    id,
    ...encryption.slots.flatMap(({ salt, masterKey }) => [salt, masterKey]),
    encryption.keyCheck,
  ];
}

function sumOf(config: Config): string {
  const fields = [
    format,
    versionOf(config),
    ...fieldsOf(config),
    ...(config.encryption ? [] : ['', '']),
  ];
  return createHash('sha256').update(fields.join('\n')).digest('hex');
}

export function formatConfig(config: Config): Buffer {
  const content = { format, version: versionOf(config), ...config, checksum: sumOf(config) };
  return Buffer.from(`${JSON.stringify(content, null, 2)}\n`);
}

export function parseConfig(root: string, text: string): Config {
  const isHex = (field: unknown): boolean =>
    typeof field === 'string' && /^[0-9a-f]{32,120}$/.test(field);
  let version: unknown;
  try {
    const found = JSON.parse(text) as Config & Record<string, unknown>;
    version = found.format === format && found.version;
    if (
      version === versionOf(found) &&
      fieldsOf(found).every(isHex) &&
      found.checksum === sumOf(found)
    ) {
      return { id: found.id, encryption: found.encryption };
    }
  } catch {
    // Reported below.
  }
  if (typeof version === 'number' && version > newestVersion) {
    throw unusable(`${root} has the format version ${version}`, 'Use a newer release.');
  }
  const hint = 'Restore that file from a copy.';
  throw new HoldfastError('backup-damaged', `${root}/${configFile} is corrupt`, { hint });
}
