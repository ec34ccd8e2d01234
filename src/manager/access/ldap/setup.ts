// Shows and changes the settings of the LDAP login.

import { badField, HoldfastError } from '../../../model/errors.ts';
import { changedMeanwhile, type Precondition } from '../../../model/settings/editor.ts';
import {
  keepsBindPassword,
  type LdapSetting,
  ldapLimits,
  ldapServerOf,
  standingRefusal,
} from '../../../model/settings/ldap.ts';
import type { SettingWrite } from '../../../model/settings/settings.ts';
import { assertCaCertificate } from '../../../model/settings/sign-in.ts';
import type { LdapFinding, LdapReply, LdapRequestBody } from '../../../schema/access/ldap.ts';
import { type AccessContext, assertIntact, newId } from '../context.ts';
import type { LdapDiagnosis } from './diagnosis.ts';

const defaults = {
  ca: null,
  groupBaseDn: null,
  userAttribute: null,
  userFilter: null,
  graceMs: ldapLimits.defaultGraceMs,
};
const queryKeys = [
  'bindId',
  'bindPassword',
  'baseDn',
  'groupBaseDn',
  'userAttribute',
  'userFilter',
] as const;

/** Whether `wanted` asks only what `tried` asks, and only of its servers. */
function isCoveredBy(tried: LdapSetting | null, wanted: LdapSetting): boolean {
  if (tried === null) return false;
  return keepsBindPassword(tried, wanted) && queryKeys.every((key) => tried[key] === wanted[key]);
}

function refuse(key: keyof LdapSetting, text: string, hint = ''): never {
  throw badField(key, text, hint);
}

export class LdapSetup {
  readonly #context: AccessContext;
  readonly #diagnosis: LdapDiagnosis;

  constructor(context: AccessContext, diagnosis: LdapDiagnosis) {
    this.#context = context;
    this.#diagnosis = diagnosis;
  }

  describe(): LdapReply['directory'] {
    const ldap = this.#context.settings.get('ldap');
    if (ldap === null) return null;
    const { servers, ca, bindDn, baseDn, groupBaseDn, userAttribute, userFilter } = ldap;
    const search = { baseDn, groupBaseDn, userAttribute, userFilter };
    return { servers, ca, bindDn, ...search, groups: ldap.groups, graceMs: ldap.graceMs };
  }

  /** Roles and the grace period can be changed, and servers removed, while the directory is down. */
  async configure(
    change: LdapRequestBody,
    condition?: Precondition,
  ): Promise<SettingWrite & { findings: LdapFinding[] }> {
    const { settings } = this.#context;
    assertIntact(this.#context);
    const bindId = newId(this.#context);
    const tried = this.#changed(change, bindId);
    const findings = isCoveredBy(settings.get('ldap'), tried)
      ? []
      : await this.#diagnosis.findings(tried);
    if (findings.length > 0 && findings.every(({ result }) => result === 'failed')) {
      const text = `Nothing was saved: ${findings.map((one) => one.text).join('; ')}`;
      const hint = [...new Set(findings.map((one) => one.hint))].join(' ').trim();
      throw new HoldfastError('provider-failed', text, { hint });
    }
    const changed = (before: LdapSetting | null): LdapSetting => {
      const wanted = this.#changed(change, bindId);
      if (isCoveredBy(tried, wanted) || isCoveredBy(before, wanted)) return wanted;
      throw changedMeanwhile('The LDAP login');
    };
    return { ...(await settings.change('ldap', changed, '', condition)), findings };
  }

  async turnOff(condition?: Precondition): Promise<SettingWrite> {
    assertIntact(this.#context);
    return this.#context.settings.change('ldap', () => null, '', condition);
  }

  /** `bindId` is for a password that has to be tried. */
  #changed(change: LdapRequestBody, bindId: string): LdapSetting {
    const before = this.#context.settings.get('ldap');
    const merged = { ...defaults, ...before, ...change };
    const { bindDn, bindPassword, baseDn } = merged;
    if (!merged.servers || !bindDn || !bindPassword || !baseDn)
      refuse('servers', 'The LDAP login needs a server, a bind DN, its password, and a base DN');
    // The text is not quoted: it may contain a password.
    const servers = merged.servers.map(
      (text) =>
        ldapServerOf(text) ??
        refuse(
          'servers',
          'A server must be ldaps://HOST, or ldap://HOST for StartTLS, with at most a port',
        ),
    );
    if (!/[=@\\]/.test(bindDn))
      refuse(
        'bindDn',
        'The bind DN must be a DN, or in Active Directory USER@DOMAIN or DOMAIN\\USER',
      );
    for (const key of ['baseDn', 'groupBaseDn'] as const)
      if (merged[key]?.includes('=') === false)
        refuse(key, `${merged[key]} is no DN, such as DC=example,DC=com`);
    assertCaCertificate(change.ca);
    const wanted: LdapSetting = {
      ...merged,
      id: before?.id ?? newId(this.#context),
      servers: [...new Set(servers)],
      bindDn,
      bindPassword,
      baseDn,
      groups: { viewer: [], operator: [], admin: [], ...before?.groups, ...change.groups },
    };
    if (
      before !== null &&
      change.bindPassword === undefined &&
      !keepsBindPassword(before, wanted)
    ) {
      const hint = 'The saved password is sent only to the servers that it was given for.';
      refuse('bindPassword', 'A new server, CA or bind DN needs the bind password again', hint);
    }
    const isProven =
      before !== null &&
      before.bindPassword === bindPassword &&
      keepsBindPassword(before, wanted) &&
      standingRefusal(before, this.#context.settings.get('ldapRefusal')) === null;
    return change.bindPassword === undefined || isProven ? wanted : { ...wanted, bindId };
  }
}
