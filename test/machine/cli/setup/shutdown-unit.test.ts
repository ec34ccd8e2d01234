// The stop command of holdfast-shutdown.service, run by a shell with stand-ins for systemctl and holdfast.

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { unitFor } from '../../../../src/daemon/setup/service.ts';
import { testFolder } from '../run-cli.ts';

const packaged = new URL('../../../../packaging/debian/holdfast-shutdown.service', import.meta.url);

const stop = '--context /var/lib/holdfast/context.yaml host shutdown';

it.each([
  ['stopping', 'poweroff', `${stop}\n`],
  ['stopping', 'reboot', `${stop} --max-timeout 20m\n`],
  ['stopping', 'kexec', `${stop} --max-timeout 20m\n`],
  ['running', 'timers', ''],
  ['degraded', 'timers', ''],
])('empties the host only if the system is stopping: %s for %s', (state, target, called) => {
  const folder = testFolder();
  const program = join(folder, 'my holdfast');
  writeFileSync(program, '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
  const systemctl = `[ $1 = list-jobs ] && echo 7 ${target}.target start waiting || echo ${state}`;
  writeFileSync(join(folder, 'systemctl'), `#!/bin/sh\n${systemctl}; exit 1\n`, { mode: 0o755 });
  const unit = unitFor(readFileSync(packaged, 'utf8'), program, process.execPath);
  const [, line = ''] = /^ExecStop=(.*)$/m.exec(unit) ?? [];
  const command = line.replaceAll('$$', () => '$'); // as systemd does
  const options = { env: { PATH: folder }, encoding: 'utf8' } as const;
  expect(execFileSync('/bin/sh', ['-c', command], options)).toBe(called);
});
