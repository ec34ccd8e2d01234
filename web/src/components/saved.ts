// Reports a change of a cluster setting, which hosts in another partition have not saved yet.

import { toast } from './toast.tsx';

export function toastSaved(text: string, { pendingOn }: { pendingOn: readonly string[] }): void {
  if (pendingOn.length === 0) toast(text);
  else
    toast(
      text,
      'warning',
      `Not yet in effect on ${pendingOn.join(', ')}. A host gets the change when it is reached again.`,
    );
}
