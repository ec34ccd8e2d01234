// The error of a component whose files are not as it has left them. Unlike an error of the device, it does not pass.

import { HoldfastError } from '../../model/errors.ts';

export function damaged(file: string, why: string): HoldfastError {
  const details = { kind: 'replica-damaged' } as const;
  const hint = 'The replica is repaired from another one, if there is one.';
  return new HoldfastError('store-damaged', `The file ${file} is damaged: ${why}`, {
    details,
    hint,
  });
}
