// Schemas of browser sessions and one-time login links.
//
// With the cookie, every request other than a GET needs the header `csrfHeader` with the session's `csrfToken`.

import { type Static, Type } from 'typebox';
import { boolean, closed, type Infer, integer, objects, optional, text } from '../common.ts';
import {
  ApiTokenSchema,
  IssuedTokenSchema,
  LoginRequestSchema,
  UserParamsSchema,
} from './access.ts';

const userName = UserParamsSchema.properties.user;

export const BrowserLoginRequestSchema = closed({
  user: optional(userName, 'Name of the user.'),
  password: optional(Type.String(), 'The password.'),
  link: optional(
    Type.String(),
    'Instead of both: the secret of a login link, which follows `#login=` in its URL.',
  ),
  callback: optional(
    Type.String(),
    'Or the query with which the identity provider sent the browser back.',
  ),
  code: LoginRequestSchema.properties.code,
  enrol: LoginRequestSchema.properties.enrol,
});

export const BrowserSessionSchema = closed({
  ...ApiTokenSchema.properties,
  recoveryCodes: IssuedTokenSchema.properties.recoveryCodes,
  csrfToken: text('Send this as `X-CSRF-Token` with every request other than a GET.'),
  host: text('The host that answered.'),
  hosts: objects('All hosts that serve the web UI, reachable or not.', {
    name: text('Name of the host.'),
    url: text('Where it serves the web UI and the API, without a final slash.'),
  }),
});

export const LoginLinkRequestSchema = closed({
  user: optional(
    userName,
    'Whom the link logs in. Only an admin may name another user.',
    'the caller; over the socket `root`, an admin who is created on first use',
  ),
});

export const LoginLinkSchema = closed({
  url: text('The link. It works once, and only at the host that has made it.'),
  user: text('Name of the user whom it logs in.'),
  role: ApiTokenSchema.properties.role,
  userCreated: boolean('The user was created for this link, without a usable password.'),
  expiresAt: integer('When the link expires, in milliseconds since 1970.'),
});

export type BrowserLoginRequest = Static<typeof BrowserLoginRequestSchema>;
export type BrowserSessionReply = Infer<typeof BrowserSessionSchema>;
