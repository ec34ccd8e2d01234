// Client calls for users, tokens, logins and the HTTPS port.

import type { Role } from '../../../model/settings/access.ts';
import type {
  ApiTokenReply,
  IssuedTokenReply,
  RemoteAccessChangeReply,
  RemoteAccessReply,
  RevokedTokenReply,
  TokenRequestBody,
  UserChangeReply,
  UserReply,
  UserRequestBody,
} from '../../../schema/access/access.ts';
import type { LoginLinkReply, LoginLinkRequest } from '../../../schema/access/browser-session.ts';
import type { ApiClient } from '../client.ts';

export interface AccessCalls {
  remoteAccess(): Promise<RemoteAccessReply>;
  setRemoteAccess(body: { enabled: boolean; port?: number }): Promise<RemoteAccessChangeReply>;
  login(user: string, password: string): Promise<IssuedTokenReply>;
  createLoginLink(body: LoginLinkRequest): Promise<LoginLinkReply>;
  session(): Promise<ApiTokenReply>;
  logout(): Promise<RevokedTokenReply>;
  changeOwnPassword(currentPassword: string, password: string): Promise<UserChangeReply>;
  users(): Promise<readonly UserReply[]>;
  createUser(body: UserRequestBody): Promise<UserChangeReply>;
  setRole(user: string, role: Role): Promise<UserChangeReply>;
  setPassword(user: string, password: string): Promise<UserChangeReply>;
  removeUser(user: string): Promise<UserChangeReply>;
  tokens(): Promise<readonly ApiTokenReply[]>;
  createToken(body: TokenRequestBody): Promise<IssuedTokenReply>;
  revokeToken(id: string): Promise<RevokedTokenReply>;
}

export function accessCalls(client: ApiClient): AccessCalls {
  const userPath = (user: string): string => `/v1/users/${encodeURIComponent(user)}`;
  return {
    remoteAccess: () => client.ask('/v1/cluster/remote-access'),
    setRemoteAccess: (body) => client.command('PUT', '/v1/cluster/remote-access', body),
    login: (user, password) => client.command('POST', '/v1/session', { user, password }),
    createLoginLink: (body) => client.command('POST', '/v1/login-links', body),
    session: () => client.ask('/v1/session'),
    logout: () => client.command('DELETE', '/v1/session', null),
    changeOwnPassword: (currentPassword, password) =>
      client.command('PUT', '/v1/session/password', { currentPassword, password }),
    users: () => client.ask('/v1/users'),
    createUser: (body) => client.command('POST', '/v1/users', body),
    setRole: (user, role) => client.command('PUT', `${userPath(user)}/role`, { role }),
    setPassword: (user, password) =>
      client.command('PUT', `${userPath(user)}/password`, { password }),
    removeUser: (user) => client.command('DELETE', userPath(user), null),
    tokens: () => client.ask('/v1/tokens'),
    createToken: (body) => client.command('POST', '/v1/tokens', body),
    revokeToken: (id) => client.command('DELETE', `/v1/tokens/${encodeURIComponent(id)}`, null),
  };
}
