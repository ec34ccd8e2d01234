import { expect, it } from 'vitest';
import { requestOf } from './call.ts';
import { routeList } from './route-list.ts';

it('escapes parameters, and converts the values of a query', () => {
  const { path } = requestOf('GET /v1/objects/:object', { object: 'web/disk0?' });
  expect(path).toBe('/v1/objects/web%2Fdisk0%3F');
  const query = { vm: ['a', 'b'], limit: 5, cursor: undefined };
  expect(requestOf('GET /v1/history', { query }).path).toBe('/v1/history?vm=a%2Cb&limit=5');
});

it('validates exactly the parameters that each path has', () => {
  for (const { key, url, params } of routeList) {
    const declared = Object.keys(params?.properties ?? {}).map((name) => `:${name}`);
    expect({ key, names: declared }).toEqual({ key, names: url.match(/:\w+/g) ?? [] });
  }
});
