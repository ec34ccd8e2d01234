// Failover between the servers of a directory, and the events that say when this host can use none.

import { asHoldfastError, HoldfastError, isError } from '../../../model/errors.ts';
import type { LdapSetting } from '../../../model/settings/ldap.ts';
import type { LdapSession } from '../../../ports/ldap.ts';
import type { AccessContext } from '../context.ts';

export class LdapServers {
  readonly #context: AccessContext;
  /** The one that has answered last is asked first, so that a dead one delays only one login. */
  #preferred: string | null = null;
  #isFailing = false;

  constructor(context: AccessContext) {
    this.#context = context;
  }

  /** `work` runs again on the next server if one fails. */
  async ask<Result>(
    ldap: LdapSetting,
    work: (session: LdapSession) => Promise<Result>,
  ): Promise<Result> {
    const rank = (server: string): number => Number(server !== this.#preferred);
    const failures: string[] = [];
    for (const server of ldap.servers.toSorted((a, b) => rank(a) - rank(b))) {
      try {
        const result = await this.#context.ldapDirectory.withSession(ldap, server, work);
        this.#preferred = server;
        this.#report(false, `can use the LDAP directory again, at ${server}`);
        return result;
      } catch (error) {
        if (!isError(error, 'provider-failed')) throw error;
        failures.push(asHoldfastError(error).message);
      }
    }
    this.#report(true, `cannot use the LDAP directory: ${failures.join('; ')}`);
    // Anybody can get this error, so it names neither servers nor the bind account.
    throw new HoldfastError('provider-failed', 'The LDAP directory is not available', {
      hint: 'Local users can still log in. An admin finds the cause with `holdfast ldap test`.',
    });
  }

  #report(isFailing: boolean, text: string): void {
    if (isFailing === this.#isFailing) return;
    this.#isFailing = isFailing;
    const { self, clock, addEvent } = this.#context;
    const type = isFailing ? 'ldap.failed' : 'ldap.recovered';
    addEvent({ at: clock.wallTime(), host: self, type, text: `${self} ${text}` });
  }
}
