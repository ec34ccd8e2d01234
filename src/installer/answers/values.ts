// The rules for single answers, which an answer file and the console share. Each returns what is wrong, or null, and
// never repeats a secret.

import { parseAddress } from '../../model/address.ts';
import { readJoinCode } from '../../model/join-code.ts';
import { labelRule } from '../../model/names.ts';
import { parseInterfaceAddress, parseRange } from '../../model/network/address-range.ts';
import type { BondSettings } from '../../model/network/bond-settings.ts';
import { ipVersion } from '../../model/network/ip.ts';
import { layoutProblems } from '../../model/network/layout-problems.ts';
import { readJoinToken } from '../../platform/net/pki.ts';
import { layoutOf, mainInterface, type NetworkPlan } from '../plan.ts';

export type Rule = (text: string) => string | null;

const expecting =
  (what: string, allows: (text: string) => boolean): Rule =>
  (text) =>
    allows(text) ? null : `expected ${what}`;

export const nameProblem = expecting(
  `${labelRule.syntax}, other than localhost`,
  (text) => labelRule.allows(text) && text !== 'localhost',
);

export const ipProblem = expecting('an IP address', (text) => ipVersion(text) !== null);

/** Loopback, unspecified and multicast addresses. */
const isOfNoMachine = (text: string): boolean =>
  /^(127\.|0\.|22[4-9]\.|23\d\.|255\.|::1?(\/|$)|ff[\da-f]{2}:)/i.test(text);

export const addressProblem = expecting(
  'an IP address with the prefix length of its subnet, such as 192.0.2.11/24',
  (text) => parseInterfaceAddress(text) !== null && !isOfNoMachine(text) && !/^fe80:/i.test(text),
);

export const serverProblem = expecting(
  'an IP address or a host name',
  (text) => ipVersion(text) !== null || (/^[\w.-]+$/.test(text) && !!parseAddress(`${text}:1`)),
);

export const serialProblem = expecting(
  "the drive's serial number or WWN, because its name may change; `holdfast installer hardware` lists them",
  (text) => !/^(\/dev\/|([shv]d[a-z]|nvme\d+n\d+)$)/.test(text),
);

export const codeProblem: Rule = (text) =>
  readJoinCode(text) === null ? 'this is no join code, or it has a typing error' : null;

export const tokenProblem: Rule = (text) => {
  try {
    readJoinToken(text);
    return null;
  } catch {
    return 'expected the whole line that `holdfast host token` prints in a pipe';
  }
};

/** The console has the keyboard layout of the USA, on which nothing else can be typed. */
const secretOf = (least: number): Rule =>
  expecting(`${least} to 256 characters of ASCII, on one line`, (text) =>
    new RegExp(`^[ -~]{${least},256}$`).test(text),
  );

export const passwordProblem = secretOf(8);
export const passphraseProblem = secretOf(12);

export const passwordHashProblem = expecting(
  'a hash as `openssl passwd -6` or `mkpasswd` prints it',
  (text) =>
    /^\$(6(\$rounds=\d+)?\$[./\w]{1,16}\$[./\w]{86}|y(\$[./\w]+){2}\$[./\w]{43})$/.test(text),
);

export const sshKeyProblem = expecting('a public key, as in ~/.ssh/id_ed25519.pub', (text) => {
  const [, type = '', data = ''] = /^([\w@.-]+) +([A-Za-z0-9+/]+=*)( [^\n]*)?$/.exec(text) ?? [];
  // The key is a sequence of fields with their lengths, of which the first repeats its type.
  const bytes = Buffer.from(data, 'base64');
  let [end, fields] = [0, 0];
  for (; end + 4 <= bytes.length; fields++) end += 4 + bytes.readUInt32BE(end);
  return fields > 1 && end === bytes.length && bytes.toString('latin1', 4).startsWith(type);
});

/** Takes the spellings of Linux, Windows and switches. Null if the text is no MAC address. */
export function readMac(text: string): string | null {
  const shape = /^([\da-f]{2}([:-][\da-f]{2}){5}|[\da-f]{4}(\.?[\da-f]{4}){2})$/i;
  if (!shape.test(text)) return null;
  return text
    .toLowerCase()
    .replace(/\W/g, '')
    .replace(/..(?!$)/g, '$&:');
}

/** Also refuses a multicast or broadcast address, whose first byte is odd. */
export const macProblem = expecting(
  'the MAC address of a port, such as 52:54:00:12:34:56',
  (text) => /^.[02468ace]/.test(readMac(text) ?? ''),
);

/** What is wrong with the settings of a bond, whatever its ports are. */
export function bondProblems(bond: BondSettings): { key: string; text: string }[] {
  const port = bond.primary === undefined ? {} : { primary: 'port' };
  return layoutProblems({
    port: { type: 'port', mac: null },
    this: { type: 'bond', ports: ['port'], ...bond, ...port },
  }).map(({ path: [, key = 'mode'], text }) => ({ key, text }));
}

/** Whether the gateway is the network address of the main IPv4 subnet. */
export function isGatewayFirst({ main, gateway = '' }: NetworkPlan): boolean {
  const [subnet, range] = [parseInterfaceAddress(main.address)?.subnet, parseRange(gateway)];
  if (subnet?.version !== 4 || range?.version !== 4 || subnet.prefixLength > 30) return false;
  return subnet.first === range.first;
}

export interface NetworkProblem {
  readonly about: 'address' | 'gateway' | 'storage';
  readonly text: string;
}

/** What is wrong with values that are each valid. */
export function networkProblems(network: NetworkPlan): NetworkProblem[] {
  const { storage } = network;
  if (storage?.ports.length === 0) {
    if (storage.vlan === undefined)
      return [{ about: 'storage', text: 'needs ports of its own, or a VLAN' }];
    if (storage.mtu !== undefined)
      return [{ about: 'storage', text: 'needs ports of its own for an MTU' }];
  }
  return layoutProblems(layoutOf(network)).map(({ path: [name, key], text }) => {
    if (name !== mainInterface(network)) return { about: 'storage', text };
    return { about: key === 'gateways' ? 'gateway' : 'address', text };
  });
}
