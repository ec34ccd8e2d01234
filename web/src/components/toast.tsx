// Short messages about the result of an action. Errors and warnings stay until they are dismissed.

import { signal } from '@preact/signals';
import { X } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import type { Action, HintOption } from '../../../src/model/facts/action.ts';
import { asApiError } from '../api/client.ts';
import type { Tone } from './badge.tsx';
import { Advice, Notice } from './states.tsx';

const shownMs = { short: 6000, long: 30_000, stays: null };
/** Older ones return when newer ones have gone, so no warning is lost unread. */
const maxToasts = 4;

interface Toast {
  readonly id: number;
  readonly text: string;
  readonly tone: Tone;
  readonly hint: string;
  readonly actions?: readonly Action[];
  readonly options?: readonly HintOption[];
  readonly button?: (dismiss: () => void) => ComponentChildren;
}

const toasts = signal<readonly Toast[]>([]);
let nextId = 0;

const elementOf = (id: number) => document.getElementById(`toast-${id}`);

export function dismiss(id: number): void {
  if (elementOf(id)?.matches(':focus-within'))
    document.querySelector('main')?.focus({ preventScroll: true });
  toasts.value = toasts.value.filter((other) => other.id !== id);
}

/** A message stays while the user is at it. */
function dismissAfter(id: number, ms: number): void {
  const isInUse = () => elementOf(id)?.matches(':focus-within');
  setTimeout(() => (isInUse() ? dismissAfter(id, shownMs.short) : dismiss(id)), ms);
}

export function toast(
  text: string,
  tone: Tone = 'good',
  hint = '',
  actions: readonly Action[] = [],
): void {
  showToast({ text, tone, hint, actions }, tone === 'danger' ? 'stays' : 'short');
}

/** Returns its id. */
export function showToast(content: Omit<Toast, 'id'>, time: keyof typeof shownMs): number {
  const id = nextId++;
  const others = toasts.value.filter((it) => it.text !== content.text || it.hint !== content.hint);
  toasts.value = [...others, { id, ...content }];
  if (shownMs[time] !== null) dismissAfter(id, shownMs[time]);
  return id;
}

export function toastError(thrown: unknown): void {
  const { message, hint, actions, options } = asApiError(thrown);
  showToast({ text: message, tone: 'danger', hint, actions, options }, 'stays');
}

/** The keyboard's short way to an Undo, which would otherwise come after all controls of the page. */
export function SkipToToasts() {
  const newest = toasts.value.at(-1);
  if (newest === undefined) return null;
  const skip = () => elementOf(newest.id)?.querySelector<HTMLElement>('a, button')?.focus();
  return (
    <button type="button" class="skip button" onClick={skip}>
      Skip to messages
    </button>
  );
}

export function Toasts() {
  return (
    <div class="toasts" role="status" aria-atomic="false">
      {toasts.value.slice(-maxToasts).map(({ id, text, tone, hint, actions, options, button }) => (
        <div key={id} id={`toast-${id}`} class="toast">
          <Notice tone={tone} title={text}>
            {hint !== '' && <Advice text={hint} actions={actions} options={options} />}
            {button?.(() => dismiss(id))}
          </Notice>
          <button type="button" aria-label="Dismiss" onClick={() => dismiss(id)}>
            <X size={16} aria-hidden="true" />
          </button>
        </div>
      ))}
    </div>
  );
}
