import { expect, it } from 'vitest';
import { type SelectableVm, selectVms } from './selection.ts';

const vms: SelectableVm[] = [
  { name: 'web-1', host: 'h1', power: 'running', spec: { tags: ['prod'], project: 'shop' } },
  { name: 'web-2', host: 'h10', power: 'running', spec: { tags: ['prod', 'os:debian'] } },
  { name: 'db', host: null, power: 'off', spec: { tags: ['production', 'Prod'] } },
];

it.each([
  ['tag:prod', 'web-1 web-2'],
  ['Tag:Prod', 'db'],
  ['tag:os:debian', 'web-2'],
  ['host:h1', 'web-1'],
  ['tag:prod,host:h1,project:shop', 'web-1'],
  ['tag:prod host:h10', 'web-2'],
  ['tag:prod, name:*-2', 'web-2'],
  ['name:web-*', 'web-1 web-2'],
  ['power:off', 'db'],
])('selects by "%s"', (text, names) => {
  expect(selectVms(vms, text).map(({ name }) => name)).toEqual(names.split(' '));
});

it.each([
  ['', 'is empty'],
  [' ', 'is empty'],
  [',', 'an empty word'],
  ['tag:prod,', 'an empty word'],
  ['tag:prod ', 'an empty word'],
  ['tag:', 'has no value'],
  ['tag:prod,host:', 'has no value'],
  ['name:*', 'has no value'],
  ['prod', 'no known key'],
  ['tag:prod,test', 'no known key'],
  ['tags:prod', 'no known key'],
  ['constructor:x', 'no known key'],
  [`tag:${'x'.repeat(1000)}`, 'more than 1000'],
  ['tag:pro', 'No VM matches tag:pro'],
  ['tag:pro*', 'No VM matches tag:pro*'],
  ['name:db*b', 'No VM matches name:db*b'],
  ['tag:prod,host:h2', 'No VM matches host:h2'],
  ['project:bank', 'No VM matches project:bank'],
  ['host:h1,host:h10', 'No VM matches all of'],
])('refuses "%s"', (text, message) => {
  expect(() => selectVms(vms, text)).toThrow(message);
});

it('names the value that was probably meant', () => {
  const hint = 'Did you mean project:shop?';
  expect(() => selectVms(vms, 'project:shopp')).toThrow(expect.objectContaining({ hint }));
});
