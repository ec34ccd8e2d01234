// How Active Directory and other LDAP directories describe accounts and groups. Filters are built as objects, which go on
// the wire without being parsed, so no name can change a filter's meaning.

import { type Entry, EqualityFilter, type Filter, FilterParser } from 'ldapts';
import type { LdapAccount } from '../../ports/ldap.ts';

export interface Dialect {
  readonly userAttribute: string;
  readonly groupAttribute: string;
  readonly isUser: Filter;
  readonly isGroup: Filter;
  /** Those that `factsOf` and `ownGroups` read. */
  readonly attributes: readonly string[];
  /** Those of a group that hold the DNs of its members. */
  readonly memberAttributes: readonly string[];
  hasId(id: string): Filter;
  factsOf(
    entry: Entry,
  ): Pick<
    LdapAccount,
    'id' | 'state' | 'expiresAt' | 'isLockedOut' | 'mustChangePassword' | 'passwordStamp'
  >;
  /** Finds the groups of an account that do not list its DN, such as the primary group. */
  ownGroups(entry: Entry): Filter[];
}

export function equals(attribute: string, value: string | Buffer): Filter {
  return new EqualityFilter({ attribute, value });
}

export function valuesOf(entry: Entry | null | undefined, attribute: string): (string | Buffer)[] {
  return Object.entries(entry ?? {}).flatMap(([key, value]) =>
    key.toLowerCase() === attribute.toLowerCase() ? [value].flat() : [],
  );
}

/** The first value. Empty if there is none. */
export function textOf(entry: Entry | null | undefined, attribute: string): string {
  return String(valuesOf(entry, attribute)[0] ?? '');
}

/** Windows stores the first three fields of a GUID in little-endian order. */
function swappedGuid(bytes: Buffer): Buffer {
  const swapped = Buffer.from(bytes);
  swapped.subarray(0, 4).reverse();
  swapped.subarray(4, 6).reverse();
  swapped.subarray(6, 8).reverse();
  return swapped;
}

const accountFlags = { disabled: 0x2, lockedOut: 0x10, passwordExpired: 0x80_0000 };
const computedFlags = 'msDS-User-Account-Control-Computed';

export const activeDirectory: Dialect = {
  userAttribute: 'sAMAccountName',
  // Unlike `cn`, it is unique in the domain.
  groupAttribute: 'sAMAccountName',
  isUser: FilterParser.parseString('(&(objectClass=user)(!(objectClass=computer)))'),
  // Only security groups: users can often create and join distribution groups by themselves.
  isGroup: FilterParser.parseString(
    '(&(objectClass=group)(groupType:1.2.840.113556.1.4.803:=2147483648))',
  ),
  attributes: [
    ...['objectGUID', 'objectSid', 'primaryGroupID'],
    ...['userAccountControl', computedFlags, 'accountExpires', 'pwdLastSet'],
  ],
  memberAttributes: ['member'],
  hasId: (id) => equals('objectGUID', swappedGuid(Buffer.from(id.replaceAll('-', ''), 'hex'))),
  factsOf(entry) {
    const [guid] = valuesOf(entry, 'objectGUID');
    const digits = Buffer.isBuffer(guid) ? swappedGuid(guid).toString('hex') : '';
    const [flags, expiry] = [textOf(entry, 'userAccountControl'), textOf(entry, 'accountExpires')];
    const otherwise = [digits, flags, expiry].includes('') ? 'unreadable' : 'enabled';
    return {
      id: digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
      state: Number(flags) & accountFlags.disabled ? 'disabled' : otherwise,
      // It counts 100 ns from 1601. "Never" is 0, or the largest number.
      expiresAt: Number(expiry) > 0 ? Date.UTC(1601, 0) + Number(expiry) / 10_000 : null,
      isLockedOut: (Number(textOf(entry, computedFlags)) & accountFlags.lockedOut) !== 0,
      mustChangePassword:
        (Number(textOf(entry, computedFlags)) & accountFlags.passwordExpired) !== 0,
      passwordStamp: textOf(entry, 'pwdLastSet'),
    };
  },
  ownGroups(entry) {
    const [sid] = valuesOf(entry, 'objectSid');
    const primary = Number(textOf(entry, 'primaryGroupID')) >>> 0;
    if (!Buffer.isBuffer(sid) || sid.length < 12 || primary === 0) return [];
    // The SIDs of one domain differ only in their last number.
    const group = Buffer.from(sid);
    group.writeUInt32LE(primary, group.length - 4);
    return [equals('objectSid', group)];
  },
};

/** The value of `pwdAccountLockedTime` with which an admin locks an account. */
const lockedForGood = /^0000010100/;

/** Reads a GeneralizedTime. NaN if the text is none. */
function timeOf(text: string): number {
  const form = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)?(\d\d)?(?:[.,]\d+)?(Z|[+-]\d{4})$/;
  const [, year, month, day, hour, minute = '00', second = '00', zone] = form.exec(text) ?? [];
  if (zone === undefined) return Number.NaN;
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}${zone}`);
}

export const plainLdap: Dialect = {
  userAttribute: 'uid',
  groupAttribute: 'cn',
  isUser: FilterParser.parseString('(objectClass=*)'),
  isGroup: FilterParser.parseString(
    '(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=groupOfMembers)(objectClass=posixGroup))',
  ),
  attributes: [
    ...['entryUUID', 'uid', 'gidNumber', 'pwdChangedTime', 'pwdAccountLockedTime'],
    ...['nsAccountLock', 'shadowExpire', 'pwdEndTime', 'krbPrincipalExpiration'],
  ],
  memberAttributes: ['member', 'uniqueMember'],
  hasId: (id) => equals('entryUUID', id),
  factsOf(entry) {
    const id = textOf(entry, 'entryUUID').toLowerCase();
    const lockedAt = textOf(entry, 'pwdAccountLockedTime');
    const isDisabled =
      lockedForGood.test(lockedAt) || textOf(entry, 'nsAccountLock').toLowerCase() === 'true';
    const otherwise = id === '' ? 'unreadable' : 'enabled';
    const lastDay = Number(textOf(entry, 'shadowExpire'));
    const ends = [
      lastDay > 0 ? lastDay * 86_400_000 : Number.NaN,
      timeOf(textOf(entry, 'pwdEndTime')),
      timeOf(textOf(entry, 'krbPrincipalExpiration')),
    ].filter(Number.isFinite);
    return {
      id,
      state: isDisabled ? 'disabled' : otherwise,
      expiresAt: ends.length > 0 ? Math.min(...ends) : null,
      isLockedOut: lockedAt !== '',
      passwordStamp: textOf(entry, 'pwdChangedTime'),
    };
  },
  ownGroups: (entry) => [
    ...valuesOf(entry, 'uid').map((uid) => equals('memberUid', uid)),
    ...valuesOf(entry, 'gidNumber').map((gid) => equals('gidNumber', gid)),
  ],
};
