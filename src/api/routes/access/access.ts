// Routes for users, tokens, logins and the HTTPS port.
// What a viewer may change concerns only the caller's own account, unless the caller is an admin.

import {
  ApiTokenSchema,
  IssuedTokenSchema,
  LoginRequestSchema,
  OwnPasswordRequestSchema,
  PasswordRequestSchema,
  RemoteAccessChangeSchema,
  RemoteAccessRequestSchema,
  RemoteAccessSchema,
  RevokedTokenSchema,
  RoleRequestSchema,
  TokenParamsSchema,
  TokenRequestSchema,
  UserChangeSchema,
  UserParamsSchema,
  UserRequestSchema,
  UserSchema,
} from '../../../schema/access/access.ts';
import type { RouteTable } from '../route.ts';

export const accessRoutes = {
  'GET /v1/cluster/remote-access': {
    role: 'viewer',
    summary: 'Get whether the hosts serve HTTPS.',
    reply: RemoteAccessSchema,
    settingKeys: ['port'],
  },
  'PUT /v1/cluster/remote-access': {
    role: 'admin',
    summary: 'Open or close the HTTPS port on all hosts.',
    body: RemoteAccessRequestSchema,
    reply: RemoteAccessChangeSchema,
    settingKeys: ['port'],
    auditAs: {
      flag: 'enabled',
      ifTrue: 'turn on remote access',
      ifFalse: 'turn off remote access',
    },
  },
  'POST /v1/session': {
    role: 'anyone',
    summary: 'Log in, and get a token for 12 hours.',
    operationId: 'createSession',
    body: LoginRequestSchema,
    secretBody: 'the texts `user` and `password`',
    status: 201,
    reply: IssuedTokenSchema,
    audit: 'login',
  },
  'GET /v1/session': {
    role: 'viewer',
    summary: "Get the caller's token, user and role.",
    reply: ApiTokenSchema,
  },
  'DELETE /v1/session': {
    role: 'viewer',
    summary: "Log out: revoke the caller's token.",
    reply: RevokedTokenSchema,
  },
  'PUT /v1/session/password': {
    role: 'viewer',
    summary: "Change the caller's password, which ends all logins of that user.",
    body: OwnPasswordRequestSchema,
    secretBody: 'the texts `currentPassword` and `password`',
    reply: UserChangeSchema,
    auditAs: 'change their own password',
  },
  'GET /v1/users': {
    role: 'admin',
    summary: 'List the users.',
    reply: [UserSchema],
  },
  'POST /v1/users': {
    role: 'admin',
    summary: 'Create a user.',
    body: UserRequestSchema,
    secretBody:
      'a `name` of letters, digits and inner hyphens, dots or underscores, a `role` and a `password`',
    status: 201,
    reply: UserChangeSchema,
    isReplayable: true,
  },
  'PUT /v1/users/:user/role': {
    role: 'admin',
    summary: "Set a user's role.",
    params: UserParamsSchema,
    body: RoleRequestSchema,
    reply: UserChangeSchema,
  },
  'PUT /v1/users/:user/password': {
    role: 'admin',
    summary: "Set a user's password, which ends all logins of that user.",
    params: UserParamsSchema,
    body: PasswordRequestSchema,
    secretBody: 'a user, and the text `password`',
    reply: UserChangeSchema,
  },
  'DELETE /v1/users/:user': {
    role: 'admin',
    summary: 'Remove a user, and end all tokens of that user.',
    params: UserParamsSchema,
    reply: UserChangeSchema,
  },
  'GET /v1/tokens': {
    role: 'viewer',
    summary: "List the caller's valid tokens and logins. An admin gets those of all users.",
    reply: [ApiTokenSchema],
  },
  'POST /v1/tokens': {
    role: 'viewer',
    summary: 'Create an API token.',
    details: 'A caller who is not an admin must have logged in with a password.',
    body: TokenRequestSchema,
    status: 201,
    reply: IssuedTokenSchema,
  },
  'DELETE /v1/tokens/:id': {
    role: 'viewer',
    summary: "Revoke a token permanently. Only an admin may revoke another user's.",
    params: TokenParamsSchema,
    reply: RevokedTokenSchema,
    auditAs: 'revoke a token',
  },
} satisfies RouteTable;
