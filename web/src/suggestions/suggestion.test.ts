import { expect, it } from 'vitest';
import { action } from '../../../src/model/facts/action.ts';
import { suggestionFor, suggestionsFor } from './suggestion.ts';

const vm = 'DB-1';

it('tells a forced stop from a shutdown, and asks for the name of a host that is removed', () => {
  expect(
    [
      action('POST /v1/vms/:vm/stop', { vm }),
      action('POST /v1/vms/:vm/stop', { vm, body: { force: true } }),
      action('DELETE /v1/hosts/:host', { host: 'h2' }),
    ].map(suggestionFor),
  ).toMatchObject([
    { label: 'Shut down DB-1' },
    { label: 'Power off DB-1' },
    { typeToConfirm: 'h2' },
  ]);
});

it.each([
  ['/vms/DB-1/hardware', action('GET /v1/objects', { query: { vm } })],
  ['/storage', action('GET /v1/objects', { query: { problems: true } })],
  ['/storage?search=DB-1%2Fdisk0', action('GET /v1/objects/:object', { object: `${vm}/disk0` })],
  [null, action('POST /v1/vms/:vm/start', { vm: undefined })],
  [null, { route: 'POST /v1/of-a-later-release' as never, params: {} }],
])('leads to the page %s', (page, given) => {
  expect(suggestionFor(given)).toEqual(page && expect.objectContaining({ href: page }));
});

it('names where each link leads, and offers a page once', () => {
  const actions = [
    action('GET /v1/hosts/:host/why', { host: 'h3' }),
    action('GET /v1/hosts/:host/maintenance', { host: 'h3' }),
    action('GET /v1/vms/:vm/why', { vm }),
    action('GET /v1/tasks'),
    action('POST /v1/backup-repositories/:repository/check', { repository: 'nas' }),
    action('POST /v1/backup-jobs/:job/run', { job: 'nightly' }),
  ];
  expect(suggestionsFor(actions, '/tasks').map(({ suggestion }) => suggestion)).toMatchObject([
    { label: 'Open h3' },
    { label: 'Open VM DB-1' },
    { label: 'Check nas' },
    { label: 'Run job nightly', goesOn: true },
  ]);
});
