// Single sign-on with OpenID Connect. The provider is asked only while somebody signs in, and the result is an ordinary
// login. No host remembers a sign-in in progress, so any host can finish it.

import { badField, HoldfastError } from '../../model/errors.ts';
import { accessLimits } from '../../model/settings/access.ts';
import type { Precondition } from '../../model/settings/editor.ts';
import type { SettingWrite } from '../../model/settings/settings.ts';
import {
  assertCaCertificate,
  isSameIssuer,
  type ProviderClient,
  type SsoSetting,
  signInLimits,
  ssoCallbackPath,
  ssoDefaults,
} from '../../model/settings/sign-in.ts';
import type { Claims, CodeFlow, DeviceFlow, IdentityProvider } from '../../ports/sign-in.ts';
import type { SsoReply, SsoRequestBody } from '../../schema/access/sign-in.ts';
import { type AccessContext, assertIntact, newId } from './context.ts';
import { RateLimit } from './rate-limit.ts';
import { SsoUsers } from './sso-users.ts';
import type { IssuedToken, Tokens } from './tokens.ts';
import type { Users } from './users.ts';

/** A browser's sign-in. `secret` is in a cookie of that browser. */
interface BrowserFlow {
  readonly origin: string;
  readonly secret: string;
}

function deviceClientOf(sso: SsoSetting): ProviderClient {
  return { ...sso, ...sso.deviceClient };
}

function shownClient({
  clientId,
  clientSecret,
}: Pick<ProviderClient, 'clientId' | 'clientSecret'>) {
  return { clientId, hasClientSecret: clientSecret !== null };
}

export class SingleSignOn {
  readonly #context: AccessContext;
  readonly #provider: IdentityProvider;
  readonly #users: SsoUsers;
  readonly #tokens: Tokens;
  /** Apart from the limits on passwords, so that retries against a failed provider keep no local admin out. */
  readonly #bySource: RateLimit;
  #openSteps = 0;

  constructor(context: AccessContext, users: Users, tokens: Tokens) {
    this.#context = context;
    this.#provider = context.identityProvider;
    this.#users = new SsoUsers(context, users);
    this.#tokens = tokens;
    this.#bySource = new RateLimit(context.clock, signInLimits.ssoStepsPerAddressPerMinute);
  }

  describe(): SsoReply['provider'] {
    const sso = this.#context.settings.get('singleSignOn');
    if (sso === null) return null;
    const { issuer, ca, scopes, nameClaim, groupsClaim, groups } = sso;
    const deviceClient = sso.deviceClient ? shownClient(sso.deviceClient) : null;
    return {
      issuer,
      ...shownClient(sso),
      deviceClient,
      ca,
      scopes,
      nameClaim,
      groupsClaim,
      groups,
    };
  }

  /** Only a new issuer or CA is checked with the provider: roles can be taken away while it is down. */
  async configure(change: SsoRequestBody, condition?: Precondition): Promise<SettingWrite> {
    const { settings } = this.#context;
    assertIntact(this.#context);
    const before = settings.get('singleSignOn');
    const wanted = this.#changed(change);
    if (wanted.issuer === before?.issuer && wanted.ca === before.ca)
      return settings.change('singleSignOn', () => this.#changed(change), '', condition);
    const facts = await this.#provider.check(wanted);
    // Some providers refuse a scope that they do not know. Others do not list all theirs, so stored scopes stay.
    const scopes = ssoDefaults.scopes.filter(
      (scope) => scope !== 'groups' || (facts.scopes?.includes(scope) ?? true),
    );
    const completed = {
      ...(before === null && { scopes }),
      ...change,
      ...(change.issuer !== undefined && { issuer: facts.issuer }),
    };
    return settings.change('singleSignOn', () => this.#changed(completed), '', condition);
  }

  async turnOff(condition?: Precondition): Promise<SettingWrite> {
    assertIntact(this.#context);
    return this.#context.settings.change('singleSignOn', () => null, '', condition);
  }

  beginInBrowser(origin: string, source: string): Promise<{ url: string; secret: string }> {
    const secret = this.#context.secrets.create();
    return this.#step(source, async (sso) => ({
      secret,
      url: await this.#provider.authorizationUrl(sso, this.#codeFlow(sso, { origin, secret })),
    }));
  }

  finishInBrowser(flow: BrowserFlow, query: string, source: string): Promise<IssuedToken> {
    return this.#step(source, async (sso) => {
      const claims = await this.#provider.redeemCode(sso, this.#codeFlow(sso, flow), query);
      return this.#logIn(sso, claims, source);
    });
  }

  beginOnDevice(source: string): Promise<DeviceFlow> {
    return this.#step(source, (sso) => this.#provider.beginDeviceFlow(deviceClientOf(sso)));
  }

  pollOnDevice(code: string, source: string): Promise<IssuedToken | 'pending' | 'slowDown'> {
    return this.#step(source, async (sso) => {
      const answer = await this.#provider.pollDeviceFlow(deviceClientOf(sso), code);
      return typeof answer === 'string' ? answer : this.#logIn(sso, answer, source);
    });
  }

  #changed(change: SsoRequestBody): SsoSetting {
    const before = this.#context.settings.get('singleSignOn');
    const { issuer = before?.issuer, clientId = before?.clientId } = change;
    if (issuer === undefined || clientId === undefined) {
      throw new HoldfastError('bad-request', 'Single sign-on needs an issuer and a client id');
    }
    if (!/^https:\/\/[^\s?#@]+$/.test(issuer) || issuer.includes('/.well-known/')) {
      const text = 'The issuer must be an https:// URL without a login, a query or /.well-known/';
      throw badField('issuer', text);
    }
    assertCaCertificate(change.ca);
    const isSameProvider = before !== null && isSameIssuer(issuer, before.issuer);
    const isSameClient = isSameProvider && clientId === before.clientId;
    const { deviceClient = isSameClient ? before.deviceClient : null } = change;
    return {
      ...ssoDefaults,
      ca: null,
      ...before,
      id: isSameClient ? before.id : newId(this.#context),
      // A secret is never sent to another provider than the one that it was given for.
      clientSecret: isSameClient ? before.clientSecret : null,
      ...change,
      // The spelling that the users' identities have stays.
      issuer: isSameProvider ? before.issuer : issuer,
      clientId,
      deviceClient: deviceClient ? { clientSecret: null, ...deviceClient } : null,
      groups: { viewer: [], operator: [], admin: [], ...before?.groups, ...change.groups },
    };
  }

  #codeFlow({ id }: SsoSetting, { origin, secret }: BrowserFlow): CodeFlow {
    const derived = (use: string): string => this.#context.secrets.digest(`${use} ${id} ${secret}`);
    return {
      redirectUri: origin + ssoCallbackPath,
      state: derived('state'),
      nonce: derived('nonce'),
      codeVerifier: derived('verifier'),
    };
  }

  async #step<Result>(source: string, run: (sso: SsoSetting) => Promise<Result>): Promise<Result> {
    assertIntact(this.#context);
    const sso = this.#context.settings.get('singleSignOn');
    if (sso === null) {
      throw new HoldfastError('conflict', 'Single sign-on is off', {
        hint: 'Log in as a local user. An admin can turn it on with `holdfast sso set`.',
      });
    }
    if (this.#openSteps >= signInLimits.maxOpenSsoSteps || !this.#bySource.take(source)) {
      throw new HoldfastError('rate-limited', 'There were too many attempts to sign in');
    }
    this.#openSteps += 1;
    return run(sso).finally(() => (this.#openSteps -= 1));
  }

  async #logIn(sso: SsoSetting, claims: Claims, source: string): Promise<IssuedToken> {
    const user = await this.#users.admit(sso, claims);
    const fields = { name: `by single sign-on from ${source}`, role: null, password: sso.id };
    return this.#tokens.issue(user, fields, accessLimits.loginLifetimeMs);
  }
}
