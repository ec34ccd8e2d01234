// The form that clones a VM, and its request.

import type { CloneRequestBody } from '../../../../../src/schema/vm/clone.ts';
import { given } from '../../../given.ts';
import { cloudInitRequest, noCloudInit } from '../form-values.ts';

export const emptyCloneForm = {
  name: '',
  /** Empty: the present state. */
  snapshot: '',
  /** Empty: that of each disk. */
  placement: { storage: '', policy: '' },
  cloudInit: noCloudInit,
  keepTpm: false,
  outcome: 'off' as 'off' | 'start' | 'template',
};

type CloneForm = typeof emptyCloneForm;

/** `firstCard` gets the address; it is not `nic0` if that card was removed. */
export function cloneRequest(form: CloneForm, firstCard = 'nic0'): CloneRequestBody {
  const { snapshot, keepTpm, outcome } = form;
  const { cloudInit } = cloudInitRequest(form.cloudInit);
  const address = cloudInit?.ip?.['nic0'];
  return {
    name: form.name.trim(),
    ...given({ snapshot, ...form.placement }),
    ...(cloudInit && {
      cloudInit: { ...cloudInit, ...(address && { ip: { [firstCard]: address } }) },
    }),
    ...(keepTpm ? { keepTpm } : {}),
    ...(outcome === 'off' ? {} : { [outcome]: true }),
  };
}
