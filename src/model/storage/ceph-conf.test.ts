import { expect, it } from 'vitest';
import { clientConf } from './ceph-conf.ts';

it('keeps only safe options, from the sections that apply', () => {
  const source = `
    [client.vm]
    ms-client-mode = "secure"
    keyring = /etc/shadow
    [global]
    mon host = [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] \\
      10.0.0.2 # two monitors
    ms_client_mode = crc
    plugin dir = /tmp
    [client.other]
    mon_host = 10.9.9.9`;
  expect(clientConf(source, 'vm')).toEqual({
    text: '[global]\nmon_host = [v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] 10.0.0.2\nms_client_mode = secure\n',
    fsid: null,
    ignored: ['keyring', 'plugin_dir'],
    problems: [],
  });
});

it('names the line of a mistake without quoting it', () => {
  expect(clientConf('[global]\nSECRET\nmon_host = $SECRET', 'vm').problems).toEqual([
    { line: 2, message: 'expected [SECTION] or NAME = VALUE' },
    { line: 3, message: 'mon_host: expected addresses or names of monitors' },
  ]);
});
