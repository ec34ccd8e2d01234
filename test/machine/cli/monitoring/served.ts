// A real API server with a fake manager, in a folder of its own.

import { mkdtempSync, rmSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { serveApi } from '../../../../src/api/server/server.ts';
import { FakeManager, silentLog } from '../fake-manager.ts';
import { runCaptured } from '../run-cli.ts';

export function testFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'hf-mon-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export async function served(
  manager = new FakeManager(),
  socketPath = join(testFolder(), 'api.sock'),
) {
  const hostCommands = {
    createToken: async () => '',
    shareCaKey: async () => ({ added: [], holders: [] }),
  };
  const server = await serveApi({ socketPath, manager, hostCommands, log: silentLog });
  onTestFinished(() => server.close());
  return {
    run: (line: string) => runCaptured([...line.split(' '), '--socket', socketPath]),
    get: (path: string) =>
      new Promise<{ status?: number | undefined; type?: string | undefined; body: string }>(
        (resolve, reject) => {
          get({ socketPath, path, agent: false }, (response) => {
            const { statusCode: status, headers } = response;
            text(response).then(
              (body) => resolve({ status, type: headers['content-type'], body }),
              reject,
            );
          }).on('error', reject);
        },
      ),
  };
}
