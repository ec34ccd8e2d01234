// Routes for single sign-on and second factors.

import { UserChangeSchema } from '../../../schema/access/access.ts';
import {
  BrowserFlowSchema,
  DeviceFlowSchema,
  DeviceSessionRequestSchema,
  DeviceSessionSchema,
  LoginMethodsSchema,
  OwnSecondFactorSchema,
  SecondFactorPolicyChangeSchema,
  SecondFactorPolicySchema,
  SecondFactorRemovalSchema,
  SsoChangeSchema,
  SsoRequestSchema,
  SsoSchema,
  TotpSecretRequestSchema,
  TotpSecretSchema,
} from '../../../schema/access/sign-in.ts';
import type { RouteTable } from '../route.ts';

const settingKeys = ['provider'];

export const signInRoutes = {
  'GET /v1/login-methods': {
    role: 'anyone',
    summary: 'Get whether single sign-on and the LDAP login are on.',
    reply: LoginMethodsSchema,
  },
  'GET /v1/sso': {
    role: 'admin',
    summary: 'Get the settings of single sign-on.',
    reply: SsoSchema,
    settingKeys,
  },
  'PATCH /v1/sso': {
    role: 'admin',
    summary: 'Configure single sign-on. Keys that are left out keep their values.',
    details: 'A change of the issuer or the client id ends all logins through the provider.',
    body: SsoRequestSchema,
    secretBody:
      'an `issuer` without a login or query, texts for `clientId`, `clientSecret`, `ca`, `nameClaim` and `groupsClaim`, a `deviceClient` with a `clientId`, a list of `scopes`, and lists of `groups` by role; no text may be empty',
    maxBodyBytes: 65_536,
    reply: SsoChangeSchema,
    revokes: true,
    settingKeys,
  },
  'DELETE /v1/sso': {
    role: 'admin',
    summary: 'Turn off single sign-on, which ends all logins through the provider.',
    reply: SsoChangeSchema,
    revokes: true,
    settingKeys,
  },
  'POST /v1/sso/browser-flows': {
    role: 'anyone',
    summary: "Begin a browser's sign-in at the identity provider.",
    details:
      'It sets a cookie for 10 minutes, which `POST /v1/browser-session` needs with `callback`.',
    operationId: 'beginBrowserFlow',
    maxBodyBytes: 4096,
    reply: BrowserFlowSchema,
    audit: 'none',
  },
  'POST /v1/sso/device-flows': {
    role: 'anyone',
    summary: "Begin a program's sign-in at the identity provider.",
    operationId: 'beginDeviceFlow',
    maxBodyBytes: 4096,
    reply: DeviceFlowSchema,
    audit: 'none',
  },
  'POST /v1/sso/device-sessions': {
    role: 'anyone',
    summary: 'Get a token for 12 hours, once the user has signed in at the identity provider.',
    operationId: 'createDeviceSession',
    body: DeviceSessionRequestSchema,
    secretBody: 'the text `deviceCode`',
    reply: DeviceSessionSchema,
    audit: 'login',
  },
  'GET /v1/second-factor': {
    role: 'admin',
    summary: 'Get whether local and LDAP users need a second factor.',
    reply: SecondFactorPolicySchema,
  },
  'PUT /v1/second-factor': {
    role: 'admin',
    summary: 'Set whether local and LDAP users need a second factor.',
    details: 'Requiring it ends the logins of those who have none. API tokens stay valid.',
    body: SecondFactorPolicySchema,
    reply: SecondFactorPolicyChangeSchema,
    auditAs: {
      flag: 'required',
      ifTrue: 'require a second factor',
      ifFalse: 'make the second factor optional',
    },
  },
  'POST /v1/second-factor/secrets': {
    role: 'anyone',
    summary: 'Generate a secret for an authenticator app.',
    details: 'Nothing is stored. A login with `enrol` makes it the second factor of its user.',
    operationId: 'generateTotpSecret',
    body: TotpSecretRequestSchema,
    maxBodyBytes: 4096,
    reply: TotpSecretSchema,
    audit: 'none',
  },
  'GET /v1/session/second-factor': {
    role: 'viewer',
    members: 'open',
    summary: 'Get whether the caller has a second factor.',
    reply: OwnSecondFactorSchema,
  },
  'POST /v1/session/second-factor/remove': {
    role: 'viewer',
    members: 'open',
    summary: "Remove the caller's second factor, which ends all logins of that user.",
    operationId: 'removeOwnSecondFactor',
    body: SecondFactorRemovalSchema,
    secretBody: 'the texts `password` and `code`',
    reply: UserChangeSchema,
    auditAs: 'remove their own second factor',
  },
  'DELETE /v1/users/:user/second-factor': {
    role: 'admin',
    summary: "Reset a user's second factor, which ends all logins of that user.",
    reply: UserChangeSchema,
  },
} satisfies RouteTable;
