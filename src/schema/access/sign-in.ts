// Schemas of single sign-on and second factors.

import { Type } from 'typebox';
import { ssoDefaults } from '../../model/settings/sign-in.ts';
import {
  boolean,
  closed,
  Flag,
  field,
  type Infer,
  integer,
  nullable,
  objectOrNull,
  optional,
  text,
  textOrNull,
  texts,
} from '../common.ts';
import { IssuedTokenSchema, saved } from './access.ts';

export const line = (maxLength: number) =>
  Type.String({
    minLength: 1,
    maxLength,
    pattern: '^[^\\x00-\\x1f\\x7f]+$',
    description: `a line of 1 to ${maxLength} characters`,
  });
/** The audit log records it, so it must have no login or query. */
const Issuer = Type.String({
  maxLength: 512,
  pattern: '^[^@?]+$',
  description: 'a URL of at most 512 characters, without a user or a query',
});
const Lines = Type.Array(line(256), { maxItems: 64 });

export const roleGroups = field(
  closed({
    viewer: texts('Groups of viewers.'),
    operator: texts('Groups of operators.'),
    admin: texts('Groups of admins.'),
  }),
  'The groups that have each role in the cluster.',
);
export const roleGroupsChange = optional(
  closed({
    viewer: optional(Lines, 'Groups of viewers.'),
    operator: optional(Lines, 'Groups of operators.'),
    admin: optional(Lines, 'Groups of admins.'),
  }),
  'The groups that have each role in the cluster. Each text is one group, also with commas. The highest role of a user counts.',
);

const sso = {
  provider: objectOrNull('Null while single sign-on is off.', {
    issuer: text('URL of the OpenID Connect provider.'),
    clientId: text("The cluster's client id there."),
    hasClientSecret: boolean('A client secret is set. It is never shown.'),
    deviceClient: objectOrNull('The client of the device flow. Null if it is the same.', {
      clientId: text('Its id.'),
      hasClientSecret: boolean('It has a secret.'),
    }),
    ca: textOrNull("The CA of the provider's certificate, in PEM."),
    scopes: texts('The scopes that are requested beside `openid`.'),
    nameClaim: text("The claim with a user's name."),
    groupsClaim: text("The claim with a user's groups."),
    groups: roleGroups,
  }),
  redirectUris: texts('The redirect URIs to register at the provider.'),
};
export const SsoSchema = closed(sso);
export const SsoChangeSchema = closed({ ...sso, ...saved });
export const SsoRequestSchema = closed({
  issuer: optional(
    Issuer,
    'URL of the OpenID Connect provider. Required when single sign-on is first set up.',
  ),
  clientId: optional(
    line(256),
    "The cluster's client id there. Required when single sign-on is first set up.",
  ),
  clientSecret: optional(
    nullable(line(1024)),
    'Null for a public client. A change of the issuer or the client id removes it.',
  ),
  deviceClient: optional(
    nullable(
      closed({
        clientId: field(line(256), 'Its id, which may be the same.'),
        clientSecret: optional(nullable(line(1024)), 'Its secret. Without one, none is sent.'),
      }),
    ),
    'Another client for the device flow, or null for the same. A change of the issuer or the client id removes it.',
  ),
  ca: optional(
    nullable(Type.String({ maxLength: 16_384 })),
    "The CA of the provider's certificate, in PEM. Null for those of the system.",
  ),
  scopes: optional(
    Lines,
    'The scopes to request beside `openid`. The default has no `groups` if the list of the provider lacks it.',
    ssoDefaults.scopes.join(', '),
  ),
  nameClaim: optional(line(256), "The claim with a user's name.", ssoDefaults.nameClaim),
  groupsClaim: optional(line(256), "The claim with a user's groups.", ssoDefaults.groupsClaim),
  groups: roleGroupsChange,
});

export const LoginMethodsSchema = closed({
  sso: boolean('Single sign-on is on.'),
  ldap: boolean('The LDAP login is on.'),
});
export const BrowserFlowSchema = closed({ url: text('Where the browser must go to sign in.') });
export const DeviceFlowSchema = closed({
  deviceCode: text('The secret with which to ask for the result.'),
  userCode: text('What the user enters or confirms at the provider.'),
  url: text('Where the user signs in.'),
  intervalMs: integer('Time to wait before each request for the result.'),
  lifetimeMs: integer('Time until the codes expire.'),
});
export const DeviceSessionRequestSchema = closed({
  deviceCode: field(line(2048), 'The secret of the device flow.'),
});
export const DeviceSessionSchema = closed({
  session: field(nullable(IssuedTokenSchema), 'Null until the user has signed in.'),
  slowDown: boolean('The provider asks to add 5 seconds to the interval.'),
});

const policy = {
  required: field(Flag, 'Whether each login with a password needs a second factor.'),
};
export const SecondFactorPolicySchema = closed(policy);
export const SecondFactorPolicyChangeSchema = closed({ ...policy, ...saved });
export const OwnSecondFactorSchema = closed({
  ...policy,
  local: boolean('The user has a password, and not single sign-on.'),
  ldap: optional(Type.Boolean(), 'The password is that of the LDAP directory.'),
  enrolled: boolean('The user has a second factor.'),
  recoveryCodesLeft: integer('Number of unused recovery codes.'),
});
export const TotpSecretRequestSchema = closed({
  account: field(line(400), 'What the authenticator app calls the entry.'),
});
export const TotpSecretSchema = closed({
  secret: text('The secret, in base 32.'),
  uri: text('The `otpauth:` URI, for a QR code.'),
});
export const SecondFactorRemovalSchema = closed({
  password: text('The password.'),
  code: text('A code of the second factor, or a recovery code.'),
});

export type SsoReply = Infer<typeof SsoSchema>;
export type SsoRequestBody = Infer<typeof SsoRequestSchema>;
export type OwnSecondFactorReply = Infer<typeof OwnSecondFactorSchema>;
export type TotpSecretReply = Infer<typeof TotpSecretSchema>;
