import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { testFolder } from '../cli/run-cli.ts';

const checkout = join(import.meta.dirname, '../../..');

it('builds a repository from which apt takes the newest package, and only with its key', async () => {
  const folder = testFolder();
  const env = { PATH: process.env['PATH'], GNUPGHOME: folder, APT_CONFIG: `${folder}/apt.conf` };
  const sh = async (script: string): Promise<string> =>
    (await promisify(execFile)('sh', ['-ec', script], { cwd: folder, env })).stdout;
  onTestFinished(async () => void (await sh('gpgconf --kill all')));
  const server = createServer(({ url = '' }, reply) => {
    const file = join(folder, 'served', decodeURIComponent(url));
    if (existsSync(file)) reply.end(readFileSync(file));
    else reply.writeHead(404).end();
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const publish = (version: string, text = 'A package', key = 'ops@example.com') =>
    sh(`printf 'Package: holdfast\\nVersion: ${version}\\nArchitecture: all\\nDescription: ${text}\\n' >tree/DEBIAN/control
      dpkg-deb --build tree new.deb
      ${checkout}/packaging/apt-repository.sh ${key} served new.deb`);
  // An apt of its own, whose only source is the one in the manual.
  const manual = readFileSync(join(checkout, 'docs/operating/upgrade.md'), 'utf8');
  const source = (/^ {4}Types: deb\n( {4}.+\n)+/m.exec(manual)?.[0] ?? '')
    .replaceAll('    ', '')
    .replace(/http:.*/, `http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    .replace('/etc/apt/keyrings', folder);
  await sh(`mkdir -p -m 755 tree/DEBIAN etc/apt/sources.list.d var/lib/apt/lists/partial var/cache/apt
    echo 'Dir "${folder}"; Dir::State::status "/dev/null"; APT::Sandbox::User "root";' >apt.conf
    echo '${source}' >etc/apt/sources.list.d/holdfast.sources
    for name in ops other; do
      gpg --batch --passphrase '' --quick-generate-key $name@example.com ed25519 sign never
    done`);

  await publish('0.6.0+1');
  await publish('0.6.0+2');
  await expect(publish('0.6.0+2', 'Another')).rejects.toThrow('exists and differs');
  await expect(publish('0.6.0+3', 'A package', 'nobody')).rejects.toThrow('no secret key nobody');

  await sh('gpg --armor --export other@example.com >holdfast.asc');
  await expect(sh('apt-get update')).rejects.toThrow('is not signed');
  await sh('cp served/holdfast.asc . && apt-get update');
  expect(await sh('apt-get -qq download holdfast holdfast=0.6.0+1; ls holdfast_*')).toBe(
    'holdfast_0.6.0+1_all.deb\nholdfast_0.6.0+2_all.deb\n',
  );
});
