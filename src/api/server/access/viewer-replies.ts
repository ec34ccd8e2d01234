// Leaves cloud-init user data, which often holds passwords and keys, out of every JSON reply to a viewer.

import type { App } from '../app.ts';
import { tokenOf } from './callers.ts';

const secretKey = 'userData';

export function hideSecretsFromViewers(app: App): void {
  app.addHook('onSend', async (request, reply, payload) => {
    if (tokenOf(request)?.role !== 'viewer' || typeof payload !== 'string') return payload;
    const isJson = String(reply.getHeader('content-type')).includes('json');
    if (!isJson || !payload.includes(`"${secretKey}":"`)) return payload;
    return JSON.stringify(JSON.parse(payload), (key, value: unknown) =>
      key === secretKey && typeof value === 'string' ? undefined : value,
    );
  });
}
