// Who is logged in, and what that role may do. The server decides; this only explains beforehand.

import { signal } from '@preact/signals';
import type { ApiTokenReply } from '../../../src/api/schema/operations/access.ts';
import { api } from './client.ts';

export type Role = ApiTokenReply['role'];

/** Undefined until it is known; null if nobody is logged in. */
export const session = signal<ApiTokenReply | null | undefined>(undefined);

const ranks: Readonly<Record<Role, number>> = { viewer: 0, operator: 1, admin: 2 };

/** Why the user may not do what needs this role; null if the user may. */
export function refusal(needs: Role): string | null {
  const role = session.value?.role ?? 'viewer';
  return ranks[role] >= ranks[needs] ? null : `Needs the ${needs} role; your role is ${role}.`;
}

export async function loadSession(): Promise<void> {
  session.value = await api.get<ApiTokenReply>('/v1/session').catch(() => null);
}
