import { expect, it } from 'vitest';
import { guestHostName, hostNameRule, labelRule, vmNameRule } from './names.ts';

const verdicts = (name: string) =>
  [labelRule, vmNameRule, hostNameRule].map((rule) => rule.allows(name));

it.each(['a', '101', 'web-1', 'a'.repeat(63)])('%s names anything', (name) => {
  expect(verdicts(name)).toEqual([true, true, true]);
});

it.each(['Web01', 'web_01', 'pve1.example.com'])('%s names a VM or a host', (name) => {
  expect(verdicts(name)).toEqual([false, true, true]);
});

it.each(['', '.', '..', '-f', '_a', 'a.', 'a/b', 'a,b', 'a b', 'a\n', 'a=b', 'é', 'a'.repeat(64)])(
  '%j names nothing',
  (name) => expect(verdicts(name)).toEqual([false, false, false]),
);

it('an IP address does not name a host', () => {
  expect(verdicts('10.0.0.1')).toEqual([false, true, false]);
});

it('a guest gets a valid host name', () => {
  const names = ['Web01', 'db_2', 'a--b', 'web.example.com', 'a_..-b'];
  expect(names.map(guestHostName)).toEqual(['Web01', 'db-2', 'a--b', 'web.example.com', 'a.b']);
});
