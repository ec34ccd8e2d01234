import { expect, it } from 'vitest';
import { action, advise, commandOf } from './action.ts';

it.each([
  ['vm stop db --force', action('POST /v1/vms/:vm/stop', { vm: 'db', body: { force: true } })],
  ['host list', action('GET /v1/hosts')],
  ['host show h1', action('GET /v1/hosts', { host: 'h1' })],
  [
    'snapshot remove db SNAPSHOT',
    action('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm: 'db', snapshot: undefined }),
  ],
  [
    'vm set db --protected no --memory 1GiB --unset anti-affinity',
    action('PATCH /v1/vms/:vm', {
      vm: 'db',
      body: { protected: false, memoryBytes: 2 ** 30, separate: null },
    }),
  ],
  [
    `host remove-device h1 '/mnt/a b'"'"'$(c)'`,
    action('DELETE /v1/hosts/:host/devices/:device', { host: 'h1', device: "/mnt/a b'$(c)" }),
  ],
])('prints %s', (command, given) => {
  expect(commandOf(given)).toBe(`holdfast ${command}`);
});

it('makes a hint from its actions, and none from quoted text', () => {
  const [arm, list] = [action('POST /v1/ha/arm'), action('GET /v1/vms')];
  expect(advise`Run ${arm}, not ${'`holdfast vm stop db`'}. ${advise`See ${list}.`}`).toEqual({
    hint: 'Run `holdfast ha arm`, not `holdfast vm stop db`. See `holdfast vm list`.',
    actions: [arm, list],
  });
});
