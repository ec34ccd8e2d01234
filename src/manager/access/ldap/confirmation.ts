// How recently the directory has vouched for a user. Logins and tokens work only for the grace period after that.

import type { StoredLdapAccount } from '../../../model/settings/ldap.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import type { AccessContext } from '../context.ts';

/** Null if the user has lost access, or has not logged in since the LDAP login was turned on. */
export function ldapAccountOf(settings: ClusterSettings, user: string): StoredLdapAccount | null {
  const account = settings.get('ldapAccount', user);
  return account !== null && account.setting === settings.get('ldap')?.id ? account : null;
}

export function confirmationAgeMs({ settings, clock }: AccessContext, user: string): number {
  const account = ldapAccountOf(settings, user);
  if (account === null) return Number.POSITIVE_INFINITY;
  const review = settings.get('ldapReview');
  const times = [account.confirmedAt, ...(review?.users.includes(user) ? [review.at] : [])];
  // A date from a fast clock must not count for as long as that was wrong.
  return Math.min(...times.map((at) => Math.abs(clock.wallTime() - at)));
}

export function isConfirmed(context: AccessContext, user: string): boolean {
  return confirmationAgeMs(context, user) < (context.settings.get('ldap')?.graceMs ?? 0);
}
