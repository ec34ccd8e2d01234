import { expect, it } from 'vitest';
import { routeList } from '../../routes/route-list.ts';
import type { RouteKey } from '../../routes/table.ts';
import { type AuditedRequest, requestText } from './audit-text.ts';

const names: Record<string, string> = { vm: 'db', host: 'h2' };

function textOf(route: AuditedRequest['route'], more: Partial<AuditedRequest> = {}): string {
  const keys = route.url.match(/(?<=:)\w+/g) ?? [];
  const params = Object.fromEntries(keys.map((key) => [key, names[key] ?? `${key}1`]));
  const request = { route, params, fields: {}, result: 'ok', isAccepted: false };
  return requestText('ann', { ...request, ...more });
}

it.each<[RouteKey, Partial<AuditedRequest>, string]>([
  ['POST /v1/vms/:vm/start', {}, 'started VM db'],
  ['POST /v1/vms/:vm/stop', { fields: { force: true } }, 'stopped VM db (force)'],
  ['POST /v1/vms/:vm/stop', { result: 'timeout' }, 'failed to stop VM db: timeout'],
  ['DELETE /v1/vms/:vm', { result: 'forbidden' }, 'was not allowed to remove VM db'],
  ['POST /v1/vms/:vm/backups', { isAccepted: true }, 'began to back up VM db'],
  [
    'POST /v1/vms/:vm/disks/:disk/move',
    { params: { vm: 'db', disk: 'disk0' }, fields: { to: 'fast' } },
    'moved disk disk0 of VM db to other storage (to: fast)',
  ],
  ['POST /v1/policies', { fields: { name: 'gold' } }, 'created storage policy gold'],
  [
    'POST /v1/device-pools/:pool/devices',
    { fields: { host: 'h1', address: '1-1' } },
    'added a PCI or USB device to pool pool1 (host: h1, address: 1-1)',
  ],
  [
    'POST /v1/hosts/:host/confirm-off',
    { result: 'conflict' },
    'failed to confirm that host h2 is off: conflict',
  ],
  ['POST /v1/tasks/:id/cancel', {}, 'cancelled task id1'],
  ['PUT /v1/hosts/:host/maintenance', { fields: { on: false } }, 'took host h2 out of maintenance'],
  [
    'DELETE /v1/vms/:vm/disks/:disk',
    { params: { disk: 'a VM', vm: '$&' } },
    'removed disk a VM from VM $&',
  ],
])('%s with %j', (key, more, text) => {
  expect(textOf(routeList.find((route) => route.key === key)!, more)).toBe(`ann ${text}`);
});

it.each([
  ['Copy a lamp to a VM, also while it runs.', 'copied lamp lamp1 to VM db'],
  ['Dim or raise a lamp that is on (status 201).', 'dimmed or raised lamp lamp1 (VM: db)'],
  ["Set a lamp's hue, tint and size. It is quick.", "set lamp lamp1's hue, tint and size (VM: db)"],
])('derives the text of a new route: %s', (summary, text) => {
  expect(textOf({ url: '/v1/vms/:vm/lamps/:lamp', summary })).toBe(`ann ${text}`);
});

it('names everything that the path of any route names', () => {
  for (const route of routeList) {
    for (const key of route.url.match(/(?<=:)\w+/g) ?? []) {
      expect(textOf(route)).toContain(` ${names[key] ?? `${key}1`}`);
    }
  }
});
