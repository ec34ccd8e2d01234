// The stop command of holdfast-shutdown.service, run by a shell with stand-ins for systemctl and holdfast.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { unitFor } from '../../../../src/daemon/setup/service.ts';

const packaged = new URL('../../../../packaging/debian/holdfast-shutdown.service', import.meta.url);

it.each([
  ['stopping', '--context /var/lib/holdfast/context.yaml host shutdown\n'],
  ['running', ''],
  ['degraded', ''],
])('empties the host only if the system is stopping: %s', (state, called) => {
  const folder = mkdtempSync(join(tmpdir(), 'hf-unit-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const program = join(folder, 'my holdfast');
  writeFileSync(program, '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
  writeFileSync(join(folder, 'systemctl'), `#!/bin/sh\necho ${state}; exit 1\n`, { mode: 0o755 });
  const unit = unitFor(readFileSync(packaged, 'utf8'), program, process.execPath);
  const [, line = ''] = /^ExecStop=(.*)$/m.exec(unit) ?? [];
  const command = line.replaceAll('$$', () => '$'); // as systemd does
  const options = { env: { PATH: folder }, encoding: 'utf8' } as const;
  expect(execFileSync('/bin/sh', ['-c', command], options)).toBe(called);
});
