// The Debian package as a file.

import { expect, it } from 'vitest';
import { execute, here, packageFile } from './support/machine.ts';

it('has no lintian errors or warnings', async () => {
  const options = ['--allow-root', '--fail-on', 'error,warning', '--tag-display-limit', '0'];
  expect(await execute('lintian', ...options, packageFile)).toMatchObject({ status: 0, out: '' });
}, 900_000);

it('owns nothing under /var or /etc that dpkg could delete', async () => {
  const paths = await here.sh(`dpkg-deb --fsys-tarfile "${packageFile}" | tar --list`);
  const tops = new Set(paths.split('\n').map((path) => path.split('/')[1]));
  expect([...tops].sort()).toEqual(['', 'lib', 'usr']);
});
