// The Debian package as a file.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Ran } from '../../e2e/support/real-cluster.ts';
import { exampleSheets, workbookOf } from '../../support/import/rvtools.ts';
import { execute, here, packageFile } from './support/machine.ts';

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

it("has the manual's site beside the web UI, and a link to it among the documents", async () => {
  const entries = await here.sh(`dpkg-deb --contents "${packageFile}" | grep dist/manual`);
  expect(entries).toContain('./usr/lib/holdfast/dist/manual/search-index.js');
  expect(entries).toContain('./usr/share/doc/holdfast/html -> ../../../lib/holdfast/dist/manual');
});

it('has the libraries and the worker that plan and rehearse a cluster', async () => {
  const folder = await here.sh('mktemp -d');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await here.sh(`dpkg-deb --extract "${packageFile}" ${folder}`);
  writeFileSync(`${folder}/a.xlsx`, workbookOf(exampleSheets()));
  const size = '--host-cpus 32 --host-memory 128G --host-storage 6T';
  const plan = await here.sh(
    `cd ${folder}/usr/lib/holdfast; "${process.execPath}" bin/holdfast cluster plan ${folder}/a.xlsx ${size}`,
  );
  expect(plan).toMatch(/^host:h4 .* ok$/m);
});

describe('a runtime that the builder names', () => {
  /** `prepare` fills the directory `given`. */
  async function copyRuntime(prepare: string): Promise<Ran & { files: string }> {
    const folder = await here.sh('mktemp -d');
    try {
      await here.sh(`cd ${folder}; mkdir -p given/bin; ${prepare}`);
      const ran = await execute(
        process.execPath,
        runtimeScript,
        `${folder}/given`,
        `${folder}/copy`,
      );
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

  const reporting = (release: string) =>
    `touch given/LICENSE; printf '#!/bin/sh\\necho ${release}' | install /dev/stdin given/bin/node`;

  it.each([
    ['has no bin/node', 'touch given/LICENSE'],
    ['has no LICENSE', `ln -s "${process.execPath}" given/bin`],
    ['has Node v24.11.0', reporting('v24.11.0 Krypton')],
    ['has Node v27.0.0', reporting('v27.0.0')],
  ])('is refused if it %s', async (reason, prepare) => {
    expect(await copyRuntime(prepare)).toMatchObject({
      status: 1,
      err: expect.stringContaining(reason),
    });
  });
});
