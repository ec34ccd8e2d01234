// Reduces a ceph.conf to what the hosts may use. Every host loads the result as root, and Ceph has options that name
// files, plugins and programs, so only listed options with checked values are kept.

import { type IniEntry, type IniProblem, parseCephIni } from './ceph-ini.ts';

interface ValueRule {
  readonly pattern: RegExp;
  readonly expected: string;
}

const rule = (pattern: RegExp, expected: string): ValueRule => ({ pattern, expected });
const modes = rule(/^(crc|secure)([ ,]+(crc|secure))?$/, 'crc, secure or both');
const flag = rule(/^(true|false|yes|no|on|off|0|1)$/i, 'true or false');
const count = rule(/^\d{1,10}$/, 'a whole number');

/** Pools, namespaces and users. Ceph allows more, but these characters are special in no file, command or capability. */
export const cephNamePattern = /^\w[\w.-]{0,99}$/;

const safeOptions = new Map<string, ValueRule>([
  ['fsid', rule(/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i, 'a UUID')],
  ['mon_host', rule(/^[\w[][\w .:,/[\]-]{0,4000}$/, 'addresses or names of monitors')],
  ['ms_client_mode', modes],
  ['ms_mon_client_mode', modes],
  ['ms_bind_ipv4', flag],
  ['ms_bind_ipv6', flag],
  ['cephx_require_signatures', flag],
  ['cephx_sign_messages', flag],
  ['rbd_default_data_pool', rule(cephNamePattern, 'the name of a pool')],
  ['rbd_default_order', count],
]);

export interface ClientConf {
  /** A ceph.conf with one section. */
  readonly text: string;
  readonly fsid: string | null;
  /** Names of the options that would apply to this client, and were left out. */
  readonly ignored: readonly string[];
  /** If there are any, the rest is not usable. */
  readonly problems: readonly IniProblem[];
}

/** `user` is without `client.`. As in Ceph, a more specific section wins, and in a section the last value. */
export function clientConf(source: string, user: string): ClientConf {
  const { entries, problems } = parseCephIni(source);
  const applying = ['global', 'client', `client.${user}`].flatMap((section) =>
    entries.filter((entry) => entry.section === section),
  );
  const byName = new Map(applying.map((entry) => [entry.name, entry]));
  const legacy = byName.has('mon_host') ? null : legacyMonitors(entries);
  if (legacy !== null) byName.set('mon_host', legacy);
  const kept = new Map<string, string>();
  for (const [name, { pattern, expected }] of safeOptions) {
    const entry = byName.get(name);
    if (entry === undefined) continue;
    const value = entry.value.replace(/\s+/g, ' ').replaceAll(';', ',');
    if (pattern.test(value)) kept.set(name, value);
    else problems.push({ line: entry.line, message: `${name}: expected ${expected}` });
  }
  if (problems.length === 0 && !kept.has('mon_host')) {
    const message =
      'there is no mon_host in [global]; `ceph config generate-minimal-conf` prints a suitable file';
    problems.push({ line: 1, message });
  }
  return {
    text: `[global]\n${[...kept].map(([name, value]) => `${name} = ${value}\n`).join('')}`,
    fsid: kept.get('fsid')?.toLowerCase() ?? null,
    // A key on a line of its own parses as a name with the value `=`, and must not be listed.
    ignored: [...byName.values()]
      .filter(({ name, value }) => !safeOptions.has(name) && value !== '=')
      .map(({ name }) => name)
      .sort(),
    problems,
  };
}

/** Older files have a section for each monitor. */
function legacyMonitors(entries: readonly IniEntry[]): IniEntry | null {
  const addresses = entries.filter(
    ({ section, name }) => section.startsWith('mon.') && name === 'mon_addr',
  );
  const [first] = addresses;
  return first === undefined
    ? null
    : { ...first, value: addresses.map(({ value }) => value).join(',') };
}

export function withoutClientPrefix(user: string): string {
  return user.replace(/^client\./, '');
}

/** A cephx key is a type, a time and a length before the secret: 28 bytes for AES-128, and more for newer types. */
export function isCephKey(text: string): boolean {
  return /^A[A-Za-z0-9+/]{37,120}={0,2}$/.test(text) && text.length % 4 === 0;
}
