// Edits the configuration file that `cluster init` or `host join` has written.

import { readFileSync, writeFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';

/** Keys of a host's configuration, and groups of keys. */
export type HostSettings = Record<string, string | object>;

/** Changes keys of the configuration, and keys within groups; a daemon reads it when it starts. */
export function changeConfig(file: string, settings: HostSettings): void {
  const config = parse(readFileSync(file, 'utf8')) as HostSettings;
  for (const [key, value] of Object.entries(settings)) {
    config[key] = typeof value === 'string' ? value : { ...(config[key] as object), ...value };
  }
  writeFileSync(file, stringify(config));
}
