// A button that says why it cannot be used. It stays focusable then, so that the keyboard reaches the reason too.

import type { LucideIcon } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { type Need, refusal } from '../api/session.ts';
import { toast, toastError } from './toast.tsx';

interface ButtonProps {
  readonly children?: ComponentChildren;
  readonly icon?: LucideIcon;
  /** The name of a button that shows only an icon. */
  readonly label?: string;
  /** A button that shows only an icon is quiet by default. */
  readonly variant?: 'default' | 'primary' | 'danger' | 'quiet';
  readonly type?: 'button' | 'submit';
  /** The route that the action calls. */
  readonly needs?: Need;
  /** Why the action is not possible now. */
  readonly disabledReason?: string | null | undefined;
  readonly isBusy?: boolean;
  /** The button is busy until a returned promise ends, and shows its failure as a toast. */
  readonly onClick?: () => unknown;
}

export function Button(props: ButtonProps) {
  const { icon: Icon, type = 'button', needs, onClick } = props;
  const { variant = props.children === undefined ? 'quiet' : 'default' } = props;
  const [isRunning, setRunning] = useState(false);
  const isBusy = isRunning || props.isBusy === true;
  const reason = (needs && refusal(needs)) ?? props.disabledReason ?? null;

  function click(event: Event): void {
    if (reason !== null || isBusy) {
      event.preventDefault();
      // A touch screen shows no tooltip.
      if (reason !== null) toast(reason, 'warning');
      return;
    }
    const result = onClick?.();
    if (!(result instanceof Promise)) return;
    setRunning(true);
    void result.catch(toastError).finally(() => setRunning(false));
  }

  return (
    <button
      type={type}
      class={`button button-${variant}`}
      aria-label={props.label}
      aria-disabled={reason !== null || isBusy}
      title={reason ?? props.label}
      onClick={click}
    >
      {isBusy ? <span class="spinner" /> : Icon && <Icon size={16} aria-hidden="true" />}
      {props.children}
    </button>
  );
}
