// Leaves cloud-init user data, which often holds passwords and keys, out of every JSON reply to a viewer. So
// too the digest of the request that created a VM, against which guesses of the user data could be checked.

import type { App } from '../app.ts';
import { tokenOf } from './callers.ts';

const secretKeys = ['userData', 'idempotency'];

export function hideSecretsFromViewers(app: App): void {
  app.addHook('onSend', async (request, reply, payload) => {
    if (tokenOf(request)?.role !== 'viewer' || typeof payload !== 'string') return payload;
    const isJson = String(reply.getHeader('content-type')).includes('json');
    if (!isJson || !secretKeys.some((key) => payload.includes(`"${key}":`))) return payload;
    return JSON.stringify(JSON.parse(payload), (key, value: unknown) =>
      secretKeys.includes(key) ? undefined : value,
    );
  });
}
