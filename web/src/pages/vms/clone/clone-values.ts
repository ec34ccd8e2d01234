// The form that clones a VM, and its request.

import type { CloneRequestBody } from '../../../../../src/schema/vm/clone.ts';
import { given } from '../../../given.ts';
import { type CloudInitForm, cloudInitRequest, noCloudInit } from '../form-values.ts';

export interface CloneForm {
  readonly name: string;
  /** Empty: the present state. */
  readonly snapshot: string;
  /** Empty: that of each disk. */
  readonly placement: { readonly storage: string; readonly policy: string };
  readonly cloudInit: CloudInitForm;
  readonly keepTpm: boolean;
  readonly outcome: 'off' | 'start' | 'template';
}

export const emptyCloneForm: CloneForm = {
  name: '',
  snapshot: '',
  placement: { storage: '', policy: '' },
  cloudInit: noCloudInit,
  keepTpm: false,
  outcome: 'off',
};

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
