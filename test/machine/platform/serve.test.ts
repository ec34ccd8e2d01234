import { join } from 'node:path';
import { expect, it } from 'vitest';
import { serveUntilStopped } from '../../../src/daemon/serve.ts';
import { FakeManager, silentLog } from '../cli/fake-manager.ts';
import { temporaryFolder } from './fixture.ts';

it('a daemon that is told to stop while it ends to begin anew does not begin anew', async () => {
  const ended = await serveUntilStopped({
    restart: Promise.resolve('its store works again'),
    manager: new FakeManager(),
    hostCommands: {
      shareCaKey: async () => ({ added: [], holders: [] }),
      createToken: async () => '',
    },
    log: silentLog,
    socketPath: join(await temporaryFolder(), 'api.sock'),
    stop: async () => void process.emit('SIGTERM'),
  });
  expect(ended).toBe('stopped');
});
