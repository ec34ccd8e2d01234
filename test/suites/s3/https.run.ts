// A server whose certificate comes from a private CA, with the commands that a user types.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { RealCluster } from '../../e2e/support/real-cluster.ts';
import { cleanUp } from '../../support/clean-up.ts';
import { addCommand, withMinio } from './fixture.ts';
import { behindTls } from './proxy.ts';

const newBucket = withMinio();

/** Writes NAME.pem and NAME.key. */
function certify(cwd: string, name: string, ...options: string[]) {
  const command = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=${name} -out ${name}.pem -keyout ${name}.key`;
  execFileSync('openssl', [...command.split(' '), ...options], { cwd, stdio: 'pipe' });
  return {
    cert: readFileSync(join(cwd, `${name}.pem`)),
    key: readFileSync(join(cwd, `${name}.key`)),
  };
}

test('HTTPS works with the right CA file and server name, and only then', async () => {
  const cluster = new RealCluster();
  cleanUp(() => cluster.end());
  const { folder } = cluster;
  const ask = (...args: string[]) => cluster.ask('host-1', ...args);
  const { at } = await newBucket();
  for (const name of ['ca', 'other']) certify(folder, name);
  const signed = ['-CA', 'ca.pem', '-CAkey', 'ca.key', '-addext'];
  const serve = (name: string) =>
    behindTls(at, certify(folder, 'server', ...signed, `subjectAltName=${name}`));
  const [right, misnamed] = [await serve('IP:127.0.0.1'), await serve('DNS:s3.example')];
  const add = (server: typeof at, ca?: string) =>
    ask(...addCommand(server, folder), ...(ca ? ['--ca-file', join(folder, ca)] : []));
  await cluster.start(1);

  await expect(add(right)).rejects.toThrow(/not trusted.*--ca-file/s);
  await expect(add(right, 'other.pem')).rejects.toThrow('not trusted');
  await expect(add(misnamed, 'ca.pem')).rejects.toThrow(/not trusted.*does not match/);
  await add(right, 'ca.pem');

  const [image, content] = [join(folder, 'disk.raw'), randomBytes(4 * 2 ** 20)];
  writeFileSync(image, content);
  await ask(
    'vm',
    'create',
    'db',
    '--memory=96MiB',
    '--policy=single',
    `--disk=from=${image},format=raw`,
  );
  const { id } = await cluster.json<{ id: string }>(
    'host-1',
    'backup',
    'create',
    'db',
    '--to=offsite',
  );
  await ask('backup', 'restore', id, '--from=offsite', '--as=copy');
  await ask('disk', 'export', 'copy/disk0', join(folder, 'copy.raw'));
  expect(readFileSync(join(folder, 'copy.raw')).equals(content)).toBe(true);
});
