// The code flow and the device flow of OpenID Connect, on `openid-client`.

import * as oidc from 'openid-client';
import { HoldfastError } from '../../model/errors.ts';
import { type ProviderClient, signInLimits } from '../../model/settings/sign-in.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Claims, CodeFlow, DeviceFlow } from '../../ports/sign-in.ts';
import { skewError } from './provider-errors.ts';
import { providerFetch } from './provider-fetch.ts';

type WallClock = Pick<Clock, 'wallTime'>;
type Tokens = oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers;

/** Microsoft Entra ID dates its tokens back by this much. */
const backdatedMs = 300_000;

export class RelyingParty {
  readonly #config: oidc.Configuration;
  readonly #client: ProviderClient;
  readonly #clock: WallClock;
  readonly #scope: string;

  private constructor(config: oidc.Configuration, client: ProviderClient, clock: WallClock) {
    this.#config = config;
    this.#client = client;
    this.#clock = clock;
    this.#scope = [...new Set(['openid', ...client.scopes])].join(' ');
  }

  static async discover(
    client: ProviderClient,
    clock: WallClock,
    deadline: AbortSignal,
  ): Promise<RelyingParty> {
    const config = await oidc.discovery(
      new URL(client.issuer),
      client.clientId,
      {
        [oidc.clockSkew]: Math.round((clock.wallTime() - Date.now()) / 1000),
        [oidc.clockTolerance]: signInLimits.maxClockSkewMs / 1000,
      },
      authentication(client.clientSecret),
      {
        [oidc.customFetch]: providerFetch(client.ca, deadline),
        // Checks the ID token's signature, although it comes over TLS.
        execute: [oidc.enableNonRepudiationChecks],
      },
    );
    return new RelyingParty(config, client, clock);
  }

  async authorizationUrl(flow: CodeFlow): Promise<string> {
    return oidc.buildAuthorizationUrl(this.#config, {
      redirect_uri: flow.redirectUri,
      scope: this.#scope,
      state: flow.state,
      nonce: flow.nonce,
      code_challenge: await oidc.calculatePKCECodeChallenge(flow.codeVerifier),
      code_challenge_method: 'S256',
    }).href;
  }

  async redeemCode(flow: CodeFlow, query: string): Promise<Claims> {
    const url = new URL(flow.redirectUri);
    url.search = query;
    const tokens = await oidc.authorizationCodeGrant(this.#config, url, {
      expectedState: flow.state,
      expectedNonce: flow.nonce,
      pkceCodeVerifier: flow.codeVerifier,
    });
    return this.#claimsOf(tokens);
  }

  async beginDeviceFlow(): Promise<DeviceFlow> {
    if (this.#config.serverMetadata().device_authorization_endpoint === undefined) {
      throw new HoldfastError('provider-failed', 'The identity provider offers no device flow', {
        hint: 'Turn on the device authorization grant at the provider, or use the web UI.',
      });
    }
    const reply = await oidc.initiateDeviceAuthorization(this.#config, { scope: this.#scope });
    return {
      deviceCode: reply.device_code,
      userCode: reply.user_code,
      url: reply.verification_uri_complete ?? reply.verification_uri,
      intervalMs: Math.round((reply.interval ?? 5) * 1000),
      lifetimeMs: Math.round(reply.expires_in * 1000),
    };
  }

  async pollDeviceFlow(code: string): Promise<Claims | 'pending' | 'slowDown'> {
    const grant = 'urn:ietf:params:oauth:grant-type:device_code';
    try {
      return await this.#claimsOf(
        await oidc.genericGrantRequest(this.#config, grant, { device_code: code }),
      );
    } catch (error) {
      const reason = error instanceof oidc.ResponseBodyError ? error.error : null;
      if (reason === 'authorization_pending') return 'pending';
      if (reason === 'slow_down') return 'slowDown';
      throw error;
    }
  }

  async #claimsOf(tokens: Tokens): Promise<Claims> {
    const claims = tokens.claims();
    if (claims === undefined) throw new Error('it sent no ID token');
    // The library accepts any tenant at Microsoft's shared endpoints, and subjects are unique only within one.
    if (new URL(claims.iss).href !== new URL(this.#client.issuer).href) {
      throw new Error(`its ID token names the issuer ${claims.iss}`);
    }
    const aheadMs = this.#clock.wallTime() - claims.iat * 1000;
    const { maxClockSkewMs } = signInLimits;
    if (aheadMs < -maxClockSkewMs || aheadMs > maxClockSkewMs + backdatedMs)
      throw skewError(aheadMs);
    const isComplete = this.#client.nameClaim in claims && this.#client.groupsClaim in claims;
    if (isComplete || this.#config.serverMetadata().userinfo_endpoint === undefined) return claims;
    return {
      ...(await oidc.fetchUserInfo(this.#config, tokens.access_token, claims.sub)),
      ...claims,
    };
  }
}

/** The body is preferred, because providers disagree on how to decode a secret in the header. */
function authentication(secret: string | null): oidc.ClientAuth {
  if (secret === null) return oidc.None();
  return (server, ...request) => {
    const isInBody = server.token_endpoint_auth_methods_supported?.includes('client_secret_post');
    return (isInBody ? oidc.ClientSecretPost : oidc.ClientSecretBasic)(secret)(server, ...request);
  };
}
