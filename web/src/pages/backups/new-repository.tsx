// Lets a dialog insist on a new repository, once the cluster has taken its directory for an unmounted share.

import { useState } from 'preact/hooks';
import { asApiError } from '../../api/client.ts';
import { CheckField, useForm } from '../../components/fields.tsx';

export function useNewRepository() {
  const [isOffered, setOffered] = useState(false);
  const [{ newRepository }, bind] = useForm({ newRepository: false });
  return {
    keys: newRepository ? { newRepository } : {},
    onError(error: unknown): never {
      if (asApiError(error).details?.kind === 'repository-gone') setOffered(true);
      throw error;
    },
    field: isOffered && (
      <CheckField
        label="Create a new repository"
        hint="Only if the old one is gone for good."
        {...bind('newRepository')}
      />
    ),
  };
}
