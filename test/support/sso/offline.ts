// The sign-in ports for tests that must not reach a network, whatever issuer they make up.

import { HoldfastError } from '../../../src/model/errors.ts';
import { totp } from '../../../src/platform/sign-in/totp.ts';
import type { IdentityProvider } from '../../../src/ports/sign-in.ts';

const down = () => Promise.reject(new HoldfastError('provider-failed', 'The provider is down'));

const identityProvider: IdentityProvider = {
  check: async () => {},
  authorizationUrl: down,
  redeemCode: down,
  beginDeviceFlow: down,
  pollDeviceFlow: down,
};

export const offlineSignIn = { totp, identityProvider };
