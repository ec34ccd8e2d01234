// Routes for users, tokens, logins and the HTTPS port.

import type { FastifyRequest } from 'fastify';
import type { Access } from '../../../manager/access/access.ts';
import type { TokenInfo } from '../../../manager/access/tokens.ts';
import { HoldfastError } from '../../../model/errors.ts';
import {
  type ApiTokenReply,
  ApiTokenSchema,
  type IssuedTokenReply,
  IssuedTokenSchema,
  LoginRequestSchema,
  OwnPasswordRequestSchema,
  PasswordRequestSchema,
  type RemoteAccessChangeReply,
  RemoteAccessChangeSchema,
  type RemoteAccessReply,
  RemoteAccessRequestSchema,
  RemoteAccessSchema,
  type RevokedTokenReply,
  RevokedTokenSchema,
  RoleRequestSchema,
  TokenParamsSchema,
  TokenRequestSchema,
  type UserChangeReply,
  UserChangeSchema,
  UserParamsSchema,
  type UserReply,
  UserRequestSchema,
  UserSchema,
} from '../../../schema/access/access.ts';
import type { App } from '../app.ts';
import { callerOf, setToken, sourceOf } from './callers.ts';
import type { ListenerStatus } from './https-listener.ts';

export type HostListener = () => Promise<ListenerStatus & { readonly host: string }>;

/** For a body with a password. The usual validation error quotes the value, so the handler calls `assertValid`. */
const withPassword = { attachValidation: true, bodyLimit: 4096 } as const;

function assertValid({ validationError }: FastifyRequest, expected: string): void {
  if (validationError === undefined) return;
  throw new HoldfastError('bad-request', `The request is invalid: expected ${expected}`);
}

export function addAccessRoutes(app: App, access: Access, listener: HostListener): void {
  addPortRoutes(app, access, listener);
  addSessionRoutes(app, access);
  addUserRoutes(app, access);
  addTokenRoutes(app, access);
}

function addPortRoutes(app: App, access: Access, listener: HostListener): void {
  const path = '/v1/cluster/remote-access';
  async function status(): Promise<RemoteAccessReply> {
    const port = access.port();
    return { enabled: port !== null, port, ...(await listener()) };
  }
  app.get(
    path,
    { schema: { summary: 'Get whether the hosts serve HTTPS.', returns: RemoteAccessSchema } },
    status,
  );
  app.put(
    path,
    {
      schema: {
        summary: 'Open or close the HTTPS port on all hosts.',
        body: RemoteAccessRequestSchema,
        returns: RemoteAccessChangeSchema,
      },
    },
    async ({ body }): Promise<RemoteAccessChangeReply> => {
      const written = await access.setEnabled(body.enabled, body.port);
      return { ...(await status()), ...written };
    },
  );
}

function ownToken(request: FastifyRequest): TokenInfo {
  const caller = callerOf(request);
  if (caller !== null) return caller;
  throw new HoldfastError('bad-request', 'A request over the Unix socket has no user');
}

function addSessionRoutes(app: App, { logins, tokens }: Access): void {
  app.post(
    '/v1/session',
    {
      ...withPassword,
      schema: {
        summary: 'Log in, and get a token for 12 hours (status 201).',
        body: LoginRequestSchema,
        returns: IssuedTokenSchema,
      },
    },
    async (request, reply): Promise<IssuedTokenReply> => {
      assertValid(request, 'the texts `user` and `password`');
      const { user, password } = request.body;
      const issued = await logins.login(user, password, sourceOf(request));
      setToken(request, issued);
      reply.code(201);
      return issued;
    },
  );
  app.get(
    '/v1/session',
    { schema: { summary: "Get the caller's token, user and role.", returns: ApiTokenSchema } },
    (request): ApiTokenReply => ownToken(request),
  );
  app.delete(
    '/v1/session',
    { schema: { summary: "Log out: revoke the caller's token.", returns: RevokedTokenSchema } },
    (request): Promise<RevokedTokenReply> => {
      const token = ownToken(request);
      return tokens.revoke(token, token.id);
    },
  );
  app.put(
    '/v1/session/password',
    {
      ...withPassword,
      schema: {
        summary: "Change the caller's password, which ends all logins of that user.",
        body: OwnPasswordRequestSchema,
        returns: UserChangeSchema,
      },
    },
    (request): Promise<UserChangeReply> => {
      assertValid(request, 'the texts `currentPassword` and `password`');
      return logins.changePassword(ownToken(request), request.body, sourceOf(request));
    },
  );
}

function addUserRoutes(app: App, { users }: Access): void {
  const params = UserParamsSchema;
  const returns = UserChangeSchema;
  app.get(
    '/v1/users',
    { schema: { summary: 'List the users.', returns: [UserSchema] } },
    (): readonly UserReply[] => users.list(),
  );
  app.post(
    '/v1/users',
    {
      ...withPassword,
      schema: { summary: 'Create a user (status 201).', body: UserRequestSchema, returns },
    },
    (request, reply): Promise<UserChangeReply> => {
      assertValid(
        request,
        'a `name` of letters, digits and inner hyphens, dots or underscores, a `role` and a `password`',
      );
      reply.code(201);
      return users.create(request.body);
    },
  );
  app.put(
    '/v1/users/:user/role',
    { schema: { summary: "Set a user's role.", params, body: RoleRequestSchema, returns } },
    (request): Promise<UserChangeReply> => users.setRole(request.params.user, request.body.role),
  );
  app.put(
    '/v1/users/:user/password',
    {
      ...withPassword,
      schema: {
        summary: "Set a user's password, which ends all logins of that user.",
        params,
        body: PasswordRequestSchema,
        returns,
      },
    },
    (request): Promise<UserChangeReply> => {
      assertValid(request, 'a user, and the text `password`');
      return users.setPassword(request.params.user, request.body.password);
    },
  );
  app.delete(
    '/v1/users/:user',
    { schema: { summary: 'Remove a user, and end all tokens of that user.', params, returns } },
    (request): Promise<UserChangeReply> => users.remove(request.params.user),
  );
}

function addTokenRoutes(app: App, { tokens }: Access): void {
  app.get(
    '/v1/tokens',
    {
      schema: {
        summary: "List the caller's valid tokens and logins. An admin gets those of all users.",
        returns: [ApiTokenSchema],
      },
    },
    (request): readonly ApiTokenReply[] => tokens.list(callerOf(request)),
  );
  app.post(
    '/v1/tokens',
    {
      schema: {
        summary: 'Create an API token (status 201).',
        details: 'A caller who is not an admin must have logged in with a password.',
        body: TokenRequestSchema,
        returns: IssuedTokenSchema,
      },
    },
    (request, reply): Promise<IssuedTokenReply> => {
      reply.code(201);
      return tokens.create(callerOf(request), request.body);
    },
  );
  app.delete(
    '/v1/tokens/:id',
    {
      schema: {
        summary: "Revoke a token permanently. Only an admin may revoke another user's.",
        params: TokenParamsSchema,
        returns: RevokedTokenSchema,
      },
    },
    (request): Promise<RevokedTokenReply> => tokens.revoke(callerOf(request), request.params.id),
  );
}
