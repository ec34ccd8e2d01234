// Handlers for VM definitions: comparing them with the cluster, and converting those of other products.

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import {
  type Conversion,
  type ConversionOptions,
  convertDefinition,
} from '../../../import/convert.ts';
import type { Manager } from '../../../manager/api.ts';
import { errorFrom } from '../../../model/errors.ts';
import { Mutex } from '../../../model/primitives/mutex.ts';
import { entryPoint } from '../../../platform/program-files.ts';
import type { definitionRoutes } from '../../routes/vm/definitions.ts';
import type { Handlers } from '../handlers.ts';
import { scopes } from '../projects/scope.ts';
import type { ConversionOutcome } from './conversion-worker.ts';
import { toRequest } from './vm-handlers.ts';

/** The XML parser cannot be interrupted, so a longer definition is converted on a thread of its own. */
const maxInlineLength = 16 * 1024;
const oneThread = new Mutex();

async function converted(text: string, options: ConversionOptions): Promise<Conversion> {
  if (text.length <= maxInlineLength) return convertDefinition(text, options);
  const program = entryPoint('conversion-worker');
  const [outcome] = (await oneThread.run(() =>
    once(new Worker(program, { workerData: [text, options] }), 'message'),
  )) as [ConversionOutcome];
  if ('error' in outcome) throw errorFrom(outcome.error);
  return outcome.conversion;
}

export function definitionHandlers(manager: Manager): Handlers<typeof definitionRoutes> {
  return {
    'POST /v1/conversions': (request) => {
      const { definition, ...options } = request.body;
      const scope = scopes.get(request);
      const pools = manager.pools
        .stored()
        .filter(({ name }) => scope?.allows('pools', name) !== false);
      return converted(definition, {
        ...options,
        destination: { hosts: manager.hosts(), pools },
      });
    },
    'POST /v1/plans': ({ body: { vms, imports = [], firewallGroups } }) =>
      manager.planVms(
        vms.map((vm) => ({ ...toRequest(vm), imports: imports.includes(vm.name) })),
        firewallGroups,
      ),
    'POST /v1/vms/:vm/check': ({ params, body: { replacement, ...update } }) =>
      manager.checkVm(params.vm, replacement ? { replacement: toRequest(replacement) } : update),
  };
}
