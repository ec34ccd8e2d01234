// A backup worker writes to a pipe of its own, and not to the standard error of the daemon.

import { expect, it, onTestFinished, vi } from 'vitest';
import { createBackupRepositories } from '../../../src/backup/repositories.ts';

it("passes on the cause of a worker's crash", async () => {
  vi.stubEnv('NODE_OPTIONS', '--no-such-option');
  onTestFinished(() => void vi.unstubAllEnvs());
  let said = '';
  const repositories = createBackupRepositories({ onStderr: (text) => (said += text) });
  await expect(repositories.list({ path: '/nonexistent' })).rejects.toThrow('The backup worker');
  await expect.poll(() => said).toContain('--no-such-option');
});
