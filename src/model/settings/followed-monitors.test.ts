import { expect, it } from 'vitest';
import { monitorsToStore } from './followed-monitors.ts';

const map = { epoch: 4, monHost: '[v2:10.0.0.7:3300/0,v1:10.0.0.7:6789/0] [v2:[fd00::7]:3300/0]' };

function settingsWith(monHost: string, followed: object | null = null) {
  const conf = `[global]\nmon_host = ${monHost}\n`;
  return {
    get: (kind: string) => (kind === 'storage' ? { conf } : followed),
    versionOf: () => [3, 'h1'],
  } as unknown as Parameters<typeof monitorsToStore>[0];
}

it.each(['10.0.0.1,10.0.0.2', '[v2:10.0.0.1:3300/0]', '[fd00::a]:6789', 'fd00::a'])(
  'replaces the addresses %s',
  (monHost) => {
    expect(monitorsToStore(settingsWith(monHost), 'fast', map)).toEqual({ ...map, basis: '3 h1' });
  },
);

it.each(['mon.example.org', '10.0.0.1,cafe', map.monHost])('keeps %s', (monHost) => {
  expect(monitorsToStore(settingsWith(monHost), 'fast', map)).toBeNull();
});

it('never goes back to an older map, unless the storage was changed since', () => {
  const after = (basis: string) =>
    settingsWith('10.0.0.1', { epoch: 5, monHost: '10.0.0.9', basis });
  expect(monitorsToStore(after('3 h1'), 'fast', map)).toBeNull();
  expect(monitorsToStore(after('2 h1'), 'fast', map)).not.toBeNull();
});

it('stores nothing but addresses', () => {
  const odd = { epoch: 4, monHost: '10.0.0.7\nlog_file = /etc/passwd' };
  expect(monitorsToStore(settingsWith('10.0.0.1'), 'fast', odd)).toBeNull();
});
