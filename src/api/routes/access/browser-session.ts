// Routes for browser sessions and login links.
// A session is an ordinary login whose token is in a cookie, where no script can read it.

import { RevokedTokenSchema } from '../../../schema/access/access.ts';
import {
  BrowserLoginRequestSchema,
  BrowserSessionSchema,
  LoginLinkRequestSchema,
  LoginLinkSchema,
} from '../../../schema/access/browser-session.ts';
import type { RouteTable } from '../route.ts';

export const browserSessionRoutes = {
  'POST /v1/browser-session': {
    role: 'anyone',
    summary: 'Log a browser in for 12 hours, and set its cookie.',
    details:
      'With the cookie, every request other than a GET needs the header `X-CSRF-Token`, and a page of another origin is refused.',
    operationId: 'createBrowserSession',
    body: BrowserLoginRequestSchema,
    secretBody: 'the texts `user` and `password`, or `link`, or `callback`',
    status: 201,
    reply: BrowserSessionSchema,
    audit: 'login',
  },
  'GET /v1/browser-session': {
    role: 'viewer',
    members: 'open',
    summary: "Get the browser's user, role and CSRF token, and the URLs of all hosts.",
    reply: BrowserSessionSchema,
  },
  'DELETE /v1/browser-session': {
    role: 'viewer',
    members: 'open',
    summary: 'Log the browser out on all hosts.',
    reply: RevokedTokenSchema,
    auditAs: 'log out',
  },
  'POST /v1/login-links': {
    role: 'viewer',
    members: 'open',
    summary: 'Create a link that logs a browser in, once, within 5 minutes.',
    details: 'A caller who is not an admin must have logged in with a password.',
    body: LoginLinkRequestSchema,
    status: 201,
    reply: LoginLinkSchema,
    auditAs: 'create a login link',
  },
} satisfies RouteTable;
