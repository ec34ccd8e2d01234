// The `Totp` port on `otpauth`, with the parameters that every authenticator app supports: SHA-1, 6 digits, 30 seconds.

import type { Totp } from '../../ports/sign-in.ts';

export const totp: Totp = {
  async create(label) {
    const { TOTP, Secret } = await import('otpauth');
    const secret = new Secret({ size: 20 });
    return {
      secret: secret.base32,
      uri: new TOTP({ issuer: 'Holdfast', label, secret }).toString(),
    };
  },
  async stepOf(secret, token, timestamp) {
    if (!/^\d{6}$/.test(token)) return null;
    const { TOTP } = await import('otpauth');
    const generator = new TOTP({ secret });
    const delta = generator.validate({ token, timestamp, window: 1 });
    return delta === null ? null : generator.counter({ timestamp }) + delta;
  },
};
