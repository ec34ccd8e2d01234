// Handlers for converting a guest to virtio.

import type { Manager } from '../../../manager/api.ts';
import type { guestConversionRoutes } from '../../routes/vm/guest-conversion.ts';
import type { Handlers } from '../handlers.ts';

export function guestConversionHandlers(manager: Manager): Handlers<typeof guestConversionRoutes> {
  return {
    'GET /v1/guest-converter': () => manager.guestConversions.check(),
    'POST /v1/vms/:vm/convert': ({ params, user, body }) =>
      manager.guestConversions.start(params.vm, user, body),
  };
}
