// A join code is a secret that is short enough to type: 90 random bits and 10 check bits, in Crockford's base 32. A new
// machine exchanges it for a join token (src/daemon/join/invitation.ts).

import { crc32 } from './primitives/crc32.ts';

/** The TCP port at which a host exchanges the code for a token. */
export const invitationPort = 7442;

const alphabet = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
/** One byte of randomness is needed for each. */
export const joinCodeRandomDigits = 18;

function complete(digits: string): string {
  const sum = crc32(Uint8Array.from(digits, (digit) => digit.charCodeAt(0)));
  const all = `${digits}${alphabet[sum & 31]}${alphabet[(sum >>> 5) & 31]}`;
  return all.replace(/.{5}(?!$)/g, '$&-');
}

export function joinCodeFrom(random: Uint8Array): string {
  return complete(Array.from(random, (byte) => alphabet[byte & 31]).join(''));
}

/** Returns the code as it was printed, or null if the text is none or has a typing error. */
export function readJoinCode(text: string): string | null {
  const digits = text.toUpperCase().replace(/[\s-]/g, '').replace(/O/g, '0').replace(/[IL]/g, '1');
  if (!new RegExp(`^[${alphabet}]{${joinCodeRandomDigits + 2}}$`).test(digits)) return null;
  const code = complete(digits.slice(0, joinCodeRandomDigits));
  return code.replaceAll('-', '') === digits ? code : null;
}
