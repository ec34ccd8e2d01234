import { join } from 'node:path';
import { expect, it } from 'vitest';
import { serveUntilStopped } from '../../../src/daemon/serve.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { hostCommands, startedManager } from '../cli/served-cluster.ts';
import { temporaryFolder } from './fixture.ts';

it('a daemon that is told to stop while it ends to begin anew does not begin anew', async () => {
  const ended = await serveUntilStopped({
    restart: Promise.resolve('its store works again'),
    manager: await startedManager(),
    hostCommands,
    log: new SilentLog(),
    socketPath: join(await temporaryFolder(), 'api.sock'),
    stop: async () => void process.emit('SIGTERM'),
  });
  expect(ended).toBe('stopped');
});
