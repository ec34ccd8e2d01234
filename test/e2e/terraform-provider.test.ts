// The built provider, without OpenTofu: the bundler decides in which order its libraries load.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rootCertificates } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';

it('announces its socket and certificate', async () => {
  const env = { ...process.env, PLUGIN_CLIENT_CERT: rootCertificates[0] };
  const provider = spawn(process.execPath, ['bin/holdfast', 'terraform', 'provider'], { env });
  onTestFinished(() => void provider.kill('SIGKILL'));
  const [said] = await Promise.race([once(provider.stdout, 'data'), once(provider.stderr, 'data')]);
  expect(String(said)).toMatch(/^1\|6\|unix\|\/.+\|grpc\|[\w+/]+\n$/);
});
