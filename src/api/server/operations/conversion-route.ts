// The route that converts a VM's definition from another product.

import { convertDefinition, maxDefinitionBytes } from '../../../import/convert.ts';
import { type Manager } from '../../../manager/api.ts';
import {
  type ConversionReply,
  ConversionRequestSchema,
  ConversionSchema,
} from '../../../schema/vm/conversion.ts';
import type { App } from '../app.ts';

export function addConversionRoute(app: App, manager: Manager): void {
  app.post(
    '/v1/conversions',
    {
      schema: {
        summary: 'Convert the definition of a VM from libvirt, Proxmox or OVF.',
        details:
          'This changes nothing and reads no file. The request that it returns is checked when the VM is created. The body may have up to 1 MiB.',
        body: ConversionRequestSchema,
        returns: ConversionSchema,
      },
      bodyLimit: maxDefinitionBytes,
    },
    ({ body: { definition, ...options } }): ConversionReply =>
      convertDefinition(definition, {
        ...options,
        destination: { level: manager.upgrade.level, hosts: manager.hosts() },
      }),
  );
}
