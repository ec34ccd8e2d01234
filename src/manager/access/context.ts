// What the parts of access control share.

import { HoldfastError } from '../../model/errors.ts';
import type { ClusterEvent } from '../../model/events.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { HostId } from '../../model/ids.ts';
import type { ClusterSettings } from '../../model/settings/settings.ts';
import type { Clock } from '../../ports/clock.ts';
import type { LdapDirectory } from '../../ports/ldap.ts';
import type { Random } from '../../ports/random.ts';
import type { Secrets } from '../../ports/secrets.ts';
import type { IdentityProvider, Totp } from '../../ports/sign-in.ts';

export interface AccessContext {
  readonly self: HostId;
  readonly settings: ClusterSettings;
  readonly secrets: Secrets;
  readonly totp: Totp;
  readonly identityProvider: IdentityProvider;
  readonly ldapDirectory: LdapDirectory;
  /** Writes the text of any script in ASCII. */
  readonly transliterate: (text: string) => string;
  readonly random: Pick<Random, 'id'>;
  readonly clock: Pick<Clock, 'now' | 'wallTime'>;
  readonly addEvent: (event: ClusterEvent) => void;
}

/** A damaged copy of the settings may lack users and revocations, so nothing is decided from it. */
export function assertIntact({ settings, self }: AccessContext): void {
  if (!settings.isDamaged()) return;
  throw new HoldfastError('inaccessible', `The settings of ${self} are damaged`, {
    hint: advise`Use another host. On this one, ${action('GET /v1/cluster')} says how to restore them.`,
  });
}

/** 64 random bits: hosts cannot agree on unique numbers without a quorum. */
export function newId({ random }: AccessContext): string {
  return random.id().slice(0, 16);
}
