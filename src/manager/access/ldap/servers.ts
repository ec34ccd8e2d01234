// Failover between the servers of a directory, and the reports that say when this host can use none.

import { asHoldfastError, HoldfastError, isError } from '../../../model/errors.ts';
import { sameJson } from '../../../model/json.ts';
import type { LdapSetting } from '../../../model/settings/ldap.ts';
import type { LdapSession } from '../../../ports/ldap.ts';
import type { AccessContext } from '../context.ts';
import { type BindAccount, BindRefused } from './bind-account.ts';

/** Anybody can get this error, so it names neither servers nor the bind account. */
function unavailable(): HoldfastError {
  return new HoldfastError('provider-failed', 'The LDAP directory is not available', {
    hint: 'Local users can still log in. An admin finds the cause with `holdfast ldap test`.',
  });
}

function unconfirmed(): HoldfastError {
  return new HoldfastError('provider-failed', 'The LDAP directory has not completed the login', {
    hint: 'Try again. If the directory asks you to confirm the login, do so within a minute.',
  });
}

export type LdapServers = ReturnType<typeof createLdapServers>;

export function createLdapServers(context: AccessContext, bindAccount: BindAccount) {
  const { self, clock, addEvent, settings } = context;
  /** The one that has answered last is asked first, so that a dead one delays only one login. */
  let preferred: string | null = null;
  let wasFailing = false;

  /** The server that has refused the bind account comes last, because it may be the only one that does. */
  function inOrder(ldap: LdapSetting): string[] {
    const refusing = bindAccount.refusal(ldap)?.server;
    const rank = (server: string): number =>
      server === refusing ? 2 : Number(server !== preferred);
    return ldap.servers.toSorted((a, b) => rank(a) - rank(b));
  }

  /** A refusal has a warning of its own, and is no outage. */
  async function refused(ldap: LdapSetting, { message }: BindRefused): Promise<HoldfastError> {
    report(true, `cannot use the LDAP directory: ${message}`);
    await publish(ldap, null);
    return unavailable();
  }

  function report(isFailing: boolean, text: string): void {
    if (isFailing === wasFailing) return;
    wasFailing = isFailing;
    const type = isFailing ? 'ldap.failed' : 'ldap.recovered';
    addEvent({ at: clock.wallTime(), host: self, type, text: `${self} ${text}` });
  }

  /** For the status of all hosts. */
  async function publish({ id }: LdapSetting, text: string | null): Promise<void> {
    const outage = text === null ? null : { setting: id, text };
    if (!sameJson(outage, settings.get('ldapOutage', self)))
      await settings.set('ldapOutage', outage, self);
  }

  return {
    /** `work` runs again on the next server if one fails, as long as `mayRepeat` allows that. */
    async ask<Result>(
      ldap: LdapSetting,
      work: (session: LdapSession) => Promise<Result>,
      mayRepeat: () => boolean = () => true,
    ): Promise<Result> {
      const bar = bindAccount.bar(ldap);
      if (bar !== null) throw await refused(ldap, bar);
      const guard = bindAccount.guard(ldap);
      const servers = inOrder(ldap);
      const failures: string[] = [];
      for (const server of servers) {
        try {
          const result = await context.ldapDirectory.withSession(ldap, server, guard, work);
          preferred = server;
          report(false, `can use the LDAP directory again, at ${server}`);
          await publish(ldap, null);
          return result;
        } catch (error) {
          if (error instanceof BindRefused) throw await refused(ldap, error);
          if (!isError(error, 'provider-failed')) throw error;
          if (!mayRepeat()) {
            preferred = ldap.servers[ldap.servers.indexOf(server) + 1] ?? null;
            throw unconfirmed();
          }
          failures.push(asHoldfastError(error).message);
        }
      }
      report(true, `cannot use the LDAP directory: ${failures.join('; ')}`);
      await publish(ldap, failures.toSorted((a, b) => a.localeCompare(b, 'en')).join('; '));
      throw unavailable();
    },
  };
}
