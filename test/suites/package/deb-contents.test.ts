// The Debian package as a file.

import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Ran } from '../../e2e/support/real-cluster.ts';
import { execute, here, packageFile } from './support/machine.ts';

const tsNode = join(import.meta.dirname, '../../../scripts/node.sh');
const runtimeScript = join(import.meta.dirname, '../../../packaging/runtime.ts');

it('has no lintian errors or warnings', async () => {
  const options = ['--allow-root', '--fail-on', 'error,warning', '--tag-display-limit', '0'];
  expect(await execute('lintian', ...options, packageFile)).toMatchObject({ status: 0, out: '' });
}, 900_000);

it('owns no data or configuration of the host, which dpkg could delete', async () => {
  const paths = await here.sh(`dpkg-deb --fsys-tarfile "${packageFile}" | tar --list`);
  const others = paths.split('\n').filter((path) => !/^\.\/(lib|usr)\/|\/$/.test(path));
  expect(others).toEqual(['./etc/lldpd.d/holdfast.conf', './etc/needrestart/conf.d/holdfast.conf']);
});

describe('a runtime that the builder names', () => {
  /** `prepare` fills the directory `given`. */
  async function copyRuntime(prepare: string): Promise<Ran & { files: string }> {
    const folder = await here.sh('mktemp -d');
    try {
      await here.sh(`cd ${folder}; mkdir -p given/bin; ${prepare}`);
      const ran = await execute(tsNode, runtimeScript, `${folder}/given`, `${folder}/copy`);
      return { ...ran, files: (await here.run(`cd ${folder}/copy; find . -type f | sort`)).out };
    } finally {
      await here.sh(`rm -r ${folder}`);
    }
  }

  it('is shipped with its licence, and without the rest of the release', async () => {
    const copied = await copyRuntime(
      `ln -s "${process.execPath}" given/bin; touch given/LICENSE given/bin/npm`,
    );
    expect(copied).toMatchObject({ status: 0, files: './bin/node\n./licenses/nodejs.txt\n' });
  });

  it.each([
    ['has no bin/node', 'touch given/LICENSE'],
    ['has no LICENSE', `ln -s "${process.execPath}" given/bin`],
  ])('is refused if it %s', async (reason, prepare) => {
    expect(await copyRuntime(prepare)).toMatchObject({
      status: 1,
      err: expect.stringContaining(reason),
    });
  });
});
