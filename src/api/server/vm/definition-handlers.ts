// Handlers for VM definitions: comparing them with the cluster, and converting those of other products.

import { convertDefinition } from '../../../import/convert.ts';
import type { Manager } from '../../../manager/api.ts';
import type { definitionRoutes } from '../../routes/vm/definitions.ts';
import type { Handlers } from '../handlers.ts';
import { scopes } from '../projects/scope.ts';
import { toRequest } from './vm-handlers.ts';

export function definitionHandlers(manager: Manager): Handlers<typeof definitionRoutes> {
  return {
    'POST /v1/conversions': (request) => {
      const { definition, ...options } = request.body;
      const scope = scopes.get(request);
      const pools = manager.pools
        .stored()
        .filter(({ name }) => scope?.allows('pools', name) !== false);
      return convertDefinition(definition, {
        ...options,
        destination: { level: manager.upgrade.level, hosts: manager.hosts(), pools },
      });
    },
    'POST /v1/plans': ({ body: { vms, imports = [] } }) =>
      manager.planVms(vms.map((vm) => ({ ...toRequest(vm), imports: imports.includes(vm.name) }))),
    'POST /v1/vms/:vm/check': ({ params, body: { replacement, ...update } }) =>
      manager.checkVm(params.vm, replacement ? { replacement: toRequest(replacement) } : update),
  };
}
