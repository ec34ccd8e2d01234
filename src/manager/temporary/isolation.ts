// The definition of a temporary VM: a copy without anything through which it could disturb its original.

import { HoldfastError } from '../../model/errors.ts';
import { isCommandCheck } from '../../model/vm/service-checks.ts';
import type { VmCopy } from '../clone/vm-copy.ts';
import type { VmRequest } from '../requests.ts';
import type { TemporaryMark } from './mark.ts';

/** Identity, the rules that bind other VMs, the devices that production needs, and the tags by which users' tools find the original. */
const dropped: readonly string[] = [
  'uuid',
  'tags',
  'project',
  'template',
  'removalLock',
  'after',
  'separate',
  'separateRequired',
  'together',
  'bootOrder',
  'pci',
  'usb',
] satisfies (keyof VmRequest)[];

export function isolated({ request, layout, ...rest }: VmCopy, temporary: TemporaryMark): VmCopy {
  if (request.disks.some(({ path, image }) => (path ?? image) !== undefined)) {
    throw new HoldfastError('internal', 'A temporary VM must not use an existing disk');
  }
  const kept = Object.entries(request).filter(([key]) => !dropped.includes(key));
  const bootOrder = request.bootOrder?.filter((device) => !/^(net|nic)/.test(device)) ?? [];
  const { ip: _, ...cloudInit } = request.cloudInit ?? {};
  return {
    ...rest,
    layout: { ...layout, nics: [] },
    request: {
      ...(Object.fromEntries(kept) as VmRequest),
      ...(bootOrder.length > 0 && { bootOrder }),
      ...(request.cloudInit && { cloudInit }),
      temporary,
      description: `Temporary: it is removed when task ${temporary.task} ends.`,
      nics: [],
      protected: false,
      priority: 'lowest',
      whenHung: 'leave',
      // The other kinds need a network card.
      ...(request.checks && { checks: request.checks.filter(isCommandCheck) }),
    },
  };
}
