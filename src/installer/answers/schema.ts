// The schema of an answer file: its check, its type and the text of docs/reference/answer-file.md.

import Type, { type Static } from 'typebox';
import type { HostKind } from '../../model/host.ts';
import { labelRule } from '../../model/names.ts';
import {
  bondDefaults,
  bondModes,
  lacpRates,
  linkCheckMs,
  maxBondDelayMs,
} from '../../model/network/bond-settings.ts';
import { field, optional } from '../../schema/common.ts';

const text = (description: string) => Type.String({ description, minLength: 1 });
const list = (what: string, each: string, limits: Type.TArrayOptions = {}) =>
  Type.Array(text(each), { description: `a list of ${what}`, ...limits });
const number = (minimum: number, maximum: number) =>
  Type.Integer({ minimum, maximum, description: `a number from ${minimum} to ${maximum}` });
const group = <Properties extends Type.TProperties>(properties: Properties) =>
  Type.Object(properties, { additionalProperties: false });

const label = Type.String({ description: labelRule.syntax, pattern: labelRule.pattern });
const ip = text('an IP address');
const address = text('an IP address with its prefix length');
const code = text('a join code');
const vlan = number(2, 4094);
const ports = list('MAC addresses', 'a MAC address', { minItems: 1, maxItems: 8 });
const oneOf = <Word extends string>(words: readonly Word[]) =>
  Type.Unsafe<Word>({ type: 'string', enum: words, description: `one of ${words.join(', ')}` });
const kind = oneOf<HostKind>(['full', 'witness']);

const delay = (key: keyof typeof maxBondDelayMs, meaning: string) =>
  optional(
    number(0, maxBondDelayMs[key]),
    `${meaning}, in milliseconds, in steps of ${linkCheckMs}.`,
    `\`${bondDefaults[key]}\``,
  );
const bondKeys = {
  mode: optional(
    oneOf(bondModes),
    '`802.3ad` is LACP, for the ports of a port channel. It makes a bond even of one port.',
    '`active-backup`',
  ),
  lacpRate: optional(
    oneOf(lacpRates),
    'With `802.3ad`: whether the switch is to send an LACP packet every second, or every 30 s.',
    `\`${bondDefaults.lacpRate}\``,
  ),
  upDelayMs: delay('upDelayMs', 'How long a link must be up before its port is used'),
  downDelayMs: delay('downDelayMs', 'How long a link must be down before its port is left'),
};
const ownBond = optional(
  group({
    ...bondKeys,
    primary: optional(
      text('a MAC address'),
      'With `active-backup`: the port that is used whenever it has a link.',
    ),
  }),
  "The settings of the bond of these ports. They replace all of the file's `bond`.",
  "the file's `bond`",
);

const storage = group({
  address: field(address, "The host's address on the storage network."),
  ports: optional(ports, 'Its own ports. Two or more become a bond.', 'a VLAN on `br0`'),
  bond: ownBond,
  vlan: optional(vlan, 'Its VLAN tag.', 'untagged'),
  mtu: optional(number(1280, 9216), 'Its MTU, if it has its own ports.', '`1500`'),
});

const host = group({
  name: field(label, 'The name of the machine, and of the host in the cluster.'),
  drives: field(
    list('serial numbers or WWNs', 'a serial number or a WWN', { minItems: 1, maxItems: 2 }),
    'The drive that is **erased**, or two that become a mirror. A machine takes the entry that names its drives.',
  ),
  ports: field(ports, 'The uplink of the bridge `br0`. Two or more become a bond.'),
  bond: ownBond,
  address: field(address, "The host's address, for the HA network, SSH and the web UI."),
  gateway: optional(ip, 'The default gateway of this host.', "the file's `gateway`"),
  vlan: optional(vlan, 'The VLAN tag of `address`.', "the file's `vlan`"),
  storage: optional(storage, 'A second network, for disk I/O.', 'one network for both'),
  kind: optional(kind, 'A witness only votes in quorums.', '`full`'),
  site: optional(label, 'The failure domain, such as a rack.'),
  token: optional(text('a join token'), 'Join with this token, instead of `cluster` or `join`.'),
});

export const answerSchema = group({
  cluster: Type.Optional(
    field(
      group({
        name: optional(label, 'The name of the cluster.', '`holdfast`'),
        firstHost: field(label, 'The host that creates the cluster. The others join it.'),
        code: optional(
          code,
          'The secret with which the others join, from `holdfast installer template`. Not needed for a single host.',
        ),
      }),
      'Create a new cluster.',
    ),
  ),
  join: optional(
    group({
      address: field(ip, 'The address that `holdfast host invite` shows.'),
      code: field(code, 'The join code that it shows.'),
    }),
    'Join an existing cluster.',
  ),
  sshKeys: optional(
    list('public keys', 'a public key'),
    'Root logs in with these keys. Without one, SSH accepts the password of root.',
  ),
  rootPassword: optional(
    text('a password'),
    'The password of root, of at least 8 ASCII characters.',
  ),
  rootPasswordHash: optional(
    text('a password hash'),
    'Instead of `rootPassword`, from `openssl passwd -6`. Without either, nobody can log in at the console, where a host without a network is repaired.',
  ),
  encryptionPassphrase: optional(
    text('a passphrase'),
    'Encrypt `/var/lib/holdfast`, with this recovery passphrase of at least 12 ASCII characters. Each machine needs a TPM 2.0.',
    'no encryption',
  ),
  gateway: optional(ip, 'The default gateway.'),
  vlan: optional(vlan, "The VLAN tag of the hosts' addresses.", 'untagged'),
  bond: optional(group(bondKeys), 'The settings of each bond that has none of its own.'),
  dns: optional(list('IP addresses', 'an IP address'), 'The name servers.'),
  timeServers: optional(
    list('addresses or names', 'an address or a name'),
    'The NTP servers.',
    "Debian's pool",
  ),
  script: optional(
    text('a shell script'),
    'Commands that `sh -e` runs as root in the new system, before its boot loader is installed. No service runs, and there may be no network.',
  ),
  hosts: field(
    Type.Array(host, { description: 'a list of hosts', minItems: 1, maxItems: 256 }),
    'The machines.',
  ),
});

export type Answers = Static<typeof answerSchema>;
export type HostAnswers = Answers['hosts'][number];
export type BondAnswers = NonNullable<HostAnswers['bond']>;
