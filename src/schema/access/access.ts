// Schemas of users, tokens, logins and the HTTPS port.

import { type Static, Type } from 'typebox';
import {
  accessLimits,
  clusterRoles,
  defaultHttpsPort,
  roles,
} from '../../model/settings/access.ts';
import { projectRoles } from '../../model/settings/projects.ts';
import {
  between,
  boolean,
  closed,
  Flag,
  field,
  type Infer,
  integer,
  integerOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
  VmName,
} from '../common.ts';

const Role = Type.Enum([...roles], { description: 'viewer, operator or admin' });
const ClusterRole = Type.Enum([...clusterRoles], {
  description: 'none, viewer, operator or admin',
});
const UserNameOrId = textUpTo(128, 'the name or the id of a user');
const newPassword = text(
  `The new password, of ${accessLimits.minPasswordLength} to ${accessLimits.maxPasswordLength} characters.`,
);

export const saved = {
  durableOn: texts('Hosts that have saved the change.'),
  pendingOn: texts('Hosts that have not. One that was not reached acts as before until it is.'),
};

const user = {
  id: text('Id of the user.'),
  name: text('Name of the user.'),
  role: field(ClusterRole, 'What the user may do in the whole cluster.'),
  groups: texts('The groups that the identity provider or the LDAP directory has named.'),
  createdAt: integer('When the user was created, in milliseconds since 1970.'),
  identity: optional(
    closed({ issuer: text('The identity provider.'), subject: text("The user's id there.") }),
    'Only for a user with single sign-on.',
  ),
  ldapId: optional(
    Type.String(),
    'Only for a user of the LDAP directory: the `objectGUID` or `entryUUID`.',
  ),
  secondFactor: boolean('The user has a second factor.'),
  duplicate: boolean('Another user, created in another partition, has the same name.'),
};

const token = {
  id: text('Id of the token. It is not secret.'),
  name: text('What the token is for, or where the login came from.'),
  kind: field(Type.Enum(['login', 'api']), 'The token of a login also ends with its password.'),
  user: text('Name of its user.'),
  userId: text('Id of its user.'),
  role: field(ClusterRole, "The lower of the token's role and its user's."),
  groups: texts('The groups of its user.'),
  projects: objects('Its roles in projects.', {
    project: text('Name of the project.'),
    role: field(Type.Enum([...projectRoles]), 'The role in it.'),
  }),
  createdAt: integer('When it was created, in milliseconds since 1970.'),
  expiresAt: integer('When it expires.'),
};

export const UserSchema = closed(user);
export const UserChangeSchema = closed({ ...user, ...saved });
export const UserParamsSchema = closed({ user: UserNameOrId });
export const UserRequestSchema = closed({
  name: field(VmName, 'Name of the user.'),
  role: user.role,
  password: newPassword,
});
export const RoleRequestSchema = closed({ role: user.role });
export const PasswordRequestSchema = closed({ password: newPassword });
export const OwnPasswordRequestSchema = closed({
  currentPassword: text('The present password.'),
  password: newPassword,
});
export const LoginRequestSchema = closed({
  user: field(UserNameOrId, 'Name of the user.'),
  password: text('The password.'),
  code: optional(Type.String(), 'A code of the second factor, or a recovery code.'),
  enrol: optional(
    closed({
      secret: field(
        Type.String({ pattern: '^[A-Z2-7]{32}$', description: '32 characters of base32' }),
        'From `POST /v1/second-factor/secrets`.',
      ),
      code: text('The present code of this secret.'),
    }),
    "A new second factor. It replaces the present one, and ends the user's other logins.",
  ),
});

export const ApiTokenSchema = closed(token);
export const RevokedTokenSchema = closed({ ...token, ...saved });
export const IssuedTokenSchema = closed({
  ...token,
  ...saved,
  token: text('The secret, for `Authorization: Bearer TOKEN`. It is not shown again.'),
  recoveryCodes: optional(
    Type.Array(Type.String()),
    'After a login with `enrol`. Each replaces a code once. They are not shown again.',
  ),
});
export const TokenParamsSchema = closed({ id: Type.String({ description: 'the id of a token' }) });
export const TokenRequestSchema = closed({
  name: field(VmName, 'What the token is for.'),
  user: optional(UserNameOrId, 'Its user. Only an admin may name another.', 'the caller'),
  role: optional(Role, 'The highest role that it grants.', "its user's"),
  project: optional(VmName, 'It works only in this project, and `role` is its role there.'),
  lifetimeMs: optional(
    between(1000, accessLimits.maxTokenLifetimeMs),
    'Time until it expires, at most 366 days.',
    '30 days',
  ),
});

const remoteAccess = {
  enabled: boolean('Whether the hosts serve the API over HTTPS.'),
  port: integerOrNull('Their port, unless `api.listen` names another.'),
  clusterUrl: textOrNull('Their URL at the cluster address, if there is one.'),
  host: text('The host that answered. The following fields describe it.'),
  url: textOrNull('Where it listens.'),
  fingerprint: textOrNull('SHA-256 of the last certificate in its chain, normally the CA.'),
  isRootCa: boolean(
    'That certificate is self-signed. Any other may change at a renewal, so clients should not pin it.',
  ),
  certificateFingerprint: textOrNull('SHA-256 of its own certificate, which a browser shows.'),
  revoked: text('The revoked certificates that it knows, for `holdfast login --revoked`.'),
  problem: textOrNull(
    'Why it does not listen although it should, or still uses its old certificate.',
  ),
};
export const RemoteAccessSchema = closed(remoteAccess);
export const RemoteAccessChangeSchema = closed({ ...remoteAccess, ...saved });
export const RemoteAccessRequestSchema = closed({
  enabled: field(Flag, 'Whether to serve the API over HTTPS.'),
  port: optional(between(1, 65_535, 'a port'), 'The port.', `unchanged, or ${defaultHttpsPort}`),
});

export const AuditSchema = closed({
  user: textOrNull('Null for the API socket, and for a login under an unknown name.'),
  userId: textOrNull('Id of that user, once authenticated.'),
  tokenId: textOrNull('Id of the token that was used.'),
  source: text("The client's IP address, or `socket`."),
  method: text('HTTP method.'),
  path: text('Path of the request.'),
  fields: field(
    Type.Record(Type.String(), Type.Union([Type.String(), Type.Number(), Type.Boolean()])),
    'Some fields of the body or query, such as `name` and `role`.',
  ),
  result: text('`ok`, an error code, or `opened` when a stream begins.'),
});

export type LoginProof = Pick<Static<typeof LoginRequestSchema>, 'code' | 'enrol'>;
export type UserReply = Infer<typeof UserSchema>;
export type ApiTokenReply = Infer<typeof ApiTokenSchema>;
export type IssuedTokenReply = Infer<typeof IssuedTokenSchema>;
export type TokenRequestBody = Static<typeof TokenRequestSchema>;
export type RemoteAccessReply = Infer<typeof RemoteAccessSchema>;
