// Who is logged in, and what that role may do. The server decides; this only explains beforehand.

import { signal } from '@preact/signals';
import type { RouteDefinition } from '../../../src/api/routes/route.ts';
import type { RouteKey } from '../../../src/api/routes/table.ts';
import { sameJson } from '../../../src/model/json.ts';
import { ssoCallbackPath } from '../../../src/model/settings/sign-in.ts';
import type {
  BrowserLoginRequest,
  BrowserSessionReply,
} from '../../../src/schema/access/browser-session.ts';
import { loginFragment } from '../../../src/schema/protocol.ts';
import { type ApiError, asApiError, call, csrfToken, doubtedSessions } from './client.ts';

export type Role = BrowserSessionReply['role'];

const ranks: Readonly<Record<Role, number>> = { none: -1, viewer: 0, operator: 1, admin: 2 };

/** Undefined until it is known; null if nobody is logged in. */
export const session = signal<BrowserSessionReply | null | undefined>(undefined);
/** Why the login page is shown, if there is more to say than that nobody is logged in. */
export const loginProblem = signal<Pick<ApiError, 'message' | 'hint'> | null>(null);

type Policy = Pick<RouteDefinition, 'role' | 'members'>;

/** The route that an action calls, or a policy where that depends on the request's content. */
export type Need = RouteKey | Policy;

/** scripts/build-web.mjs takes these from the route table, whose schemas would make the page large. */
declare const routePolicies: Readonly<Record<RouteKey, Policy>>;

/** The VM whose page is open. Elsewhere a role in any project counts. */
export const shownVm = signal<{ readonly project?: string | undefined } | null>(null);

/** Whether the user sees only projects. */
export const isMember = (): boolean => session.value?.role === 'none';

export function operatedProjects(): string[] {
  return (
    session.value?.projects.flatMap(({ project, role }) => (role === 'operator' ? project : [])) ??
    []
  );
}

/** Why the user may not do what needs this; null if the user may. */
export function refusal(need: Need): string | null {
  const { role: needs, members } = typeof need === 'string' ? routePolicies[need] : need;
  if (needs === 'anyone' || (members && needs === 'viewer')) return null;
  if (members) {
    const vm = shownVm.value;
    if (operatedProjects().some((project) => vm === null || project === vm.project)) return null;
    if (isMember()) return 'Needs the operator role in the project.';
  }
  if (isMember()) return `Needs the ${needs} role for the cluster.`;
  const role = session.value?.role ?? 'viewer';
  return ranks[role] >= ranks[needs] ? null : `Needs the ${needs} role; your role is ${role}.`;
}

const endedKey = 'holdfast.sessionHasEnded';
/** A role can be granted by a host that this page gets no events from, and a user without a role gets none at all. */
const pollMs = 10_000;

/** When a user's session ends, the page loads anew. That closes its dialogs, and forgets all that it held or awaited. */
function set(reply: BrowserSessionReply | null): void {
  const before = session.peek();
  if (before && before.userId !== reply?.userId) return location.reload();
  csrfToken.value = reply?.csrfToken ?? '';
  if (!sameJson(before, reply)) session.value = reply;
}

/** Those of a second factor that was just set up, until the user has saved them. */
export const recoveryCodes = signal<readonly string[] | null>(null);

let pendingLogins = 0;

export async function logIn(body: BrowserLoginRequest): Promise<void> {
  loginProblem.value = null;
  pendingLogins++;
  const answer = call('POST /v1/browser-session', { body }).finally(() => pendingLogins--);
  const { recoveryCodes: codes, ...reply } = await answer;
  loginProblem.value = null;
  recoveryCodes.value = codes ?? null;
  set(reply);
}

export function showLoginProblem(thrown: unknown): void {
  loginProblem.value = asApiError(thrown);
}

const returnKey = 'holdfast.pageBeforeSignIn';

export async function goToProvider(): Promise<void> {
  const { url } = await call('POST /v1/sso/browser-flows');
  sessionStorage.setItem(returnKey, location.href);
  location.assign(url);
}

export async function logOut(): Promise<void> {
  await call('DELETE /v1/browser-session');
  set(null);
}

async function load(): Promise<void> {
  const before = session.peek();
  try {
    set(await call('GET /v1/browser-session'));
  } catch (thrown) {
    const error = asApiError(thrown);
    // An enrolment ends the session, and begins another.
    if (session.peek() !== before || (before && pendingLogins > 0)) return;
    const wasLoggedIn = Boolean(session.value);
    if (error.status !== 401 && wasLoggedIn) return;
    if (error.status !== 401) loginProblem.value = error;
    else if (wasLoggedIn) sessionStorage.setItem(endedKey, 'yes');
    set(null);
  }
}

/** Uses a login link or the provider's answer in the address, and removes its secret from the address and the browser's history. */
async function redeemLinkOrLoad(): Promise<void> {
  if (location.hash.startsWith(loginFragment)) {
    const link = location.hash.slice(loginFragment.length);
    history.replaceState(null, '', location.pathname);
    await logIn({ link }).catch(showLoginProblem);
  } else if (location.pathname === ssoCallbackPath) {
    const callback = location.search;
    history.replaceState(null, '', sessionStorage.getItem(returnKey) ?? '/');
    await logIn({ callback }).catch(showLoginProblem);
  }
  if (!session.value) await load();
}

export function startSession(): void {
  if (sessionStorage.getItem(endedKey))
    loginProblem.value = { message: 'Your session has ended.', hint: '' };
  sessionStorage.removeItem(endedKey);
  setInterval(() => document.hidden || doubtedSessions.value++, pollMs);
  void redeemLinkOrLoad();
  addEventListener('hashchange', () => void redeemLinkOrLoad());
  let isChecking = false;
  doubtedSessions.subscribe(() => {
    if (isChecking || !session.peek()) return;
    isChecking = true;
    void load().finally(() => {
      isChecking = false;
    });
  });
}
