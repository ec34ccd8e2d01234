// The form that clones a VM, and its request.

import type { CloneRequestBody } from '../../../../../src/schema/vm/clone.ts';
import { given, itemsOf } from '../../../given.ts';
import { cloudInitRequest, noCloudInit } from '../form-values.ts';

export const emptyCloneForm = {
  name: '',
  /** Empty: the present state. */
  snapshot: '',
  /** Each is empty for the source's. */
  project: '',
  cpus: '',
  memoryMiB: '',
  /** Empty: that of each disk. */
  placement: { storage: '', policy: '' },
  cloudInit: noCloudInit,
  /** For the filters, by card. */
  addresses: {} as Readonly<Record<string, string>>,
  full: false,
  keepTpm: false,
  skipUnreadable: false,
  outcome: 'off' as 'off' | 'start' | 'template',
};

type CloneForm = typeof emptyCloneForm;

/** `firstCard` gets the address; it is not `nic0` if that card was removed. */
export function cloneRequest(form: CloneForm, firstCard = 'nic0'): CloneRequestBody {
  const { snapshot, project, cpus, memoryMiB, full, keepTpm, skipUnreadable, outcome } = form;
  const { cloudInit } = cloudInitRequest(form.cloudInit);
  const address = cloudInit?.ip?.['nic0'];
  const addresses = given(
    Object.fromEntries(Object.entries(form.addresses).map(([nic, text]) => [nic, itemsOf(text)])),
  ) as Record<string, string[]>;
  return {
    name: form.name.trim(),
    ...given({ snapshot, project, ...form.placement }),
    ...(cpus !== '' && { cpus: Number(cpus) }),
    ...(memoryMiB !== '' && { memoryBytes: Math.round(Number(memoryMiB) * 2 ** 20) }),
    ...(cloudInit && {
      cloudInit: { ...cloudInit, ...(address && { ip: { [firstCard]: address } }) },
    }),
    ...(Object.keys(addresses).length > 0 && { addresses }),
    ...(full ? { full } : {}),
    ...(keepTpm ? { keepTpm } : {}),
    ...(skipUnreadable ? { skipUnreadable } : {}),
    ...(outcome === 'off' ? {} : { [outcome]: true }),
  };
}
