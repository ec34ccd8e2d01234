// A button that opens a dialog. The dialog follows its props, and ends with the button.

import { Plus } from 'lucide-preact';
import type { ComponentProps, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Button } from './button.tsx';
import { CloseDialog } from './dialog.tsx';

type Props = Omit<ComponentProps<typeof Button>, 'onClick'> & { readonly dialog: VNode };

export function DialogButton({ dialog, ...button }: Props) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button {...button} onClick={() => setOpen(true)} />
      {isOpen && <CloseDialog.Provider value={() => setOpen(false)}>{dialog}</CloseDialog.Provider>}
    </>
  );
}

/** The main action of a page that lists things: it adds one. */
export function CreateButton(props: Props) {
  return <DialogButton variant="primary" icon={Plus} {...props} />;
}
