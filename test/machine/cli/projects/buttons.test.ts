// The web UI explains a refusal beforehand, by the entry of the route that a button calls.

import { expect, it, onTestFinished, vi } from 'vitest';
import { routeList } from '../../../../src/api/routes/route-list.ts';
import { refusal, session, shownVm } from '../../../../web/src/api/session.ts';

it('offers what the role for the cluster, or that in the project of the VM, allows', () => {
  vi.stubGlobal('routePolicies', Object.fromEntries(routeList.map((route) => [route.key, route])));
  onTestFinished(() => void vi.unstubAllGlobals());
  const routes = ['GET /v1/vms', 'POST /v1/vms/:vm/restore', 'POST /v1/vms/:vm/migrate'] as const;
  function offered(role: string, project: string): boolean[] {
    session.value = { role, projects: [{ project: 'shop', role: 'operator' }] };
    shownVm.value = { project };
    return routes.map((route) => refusal(route) === null);
  }
  expect(offered('none', 'shop')).toEqual([true, true, false]);
  expect(offered('none', 'other')).toEqual([true, false, false]);
  expect(offered('operator', 'other')).toEqual([true, false, true]);
  expect(offered('admin', 'other')).toEqual([true, true, true]);
});
