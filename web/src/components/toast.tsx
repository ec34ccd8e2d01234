// Short messages about the result of an action. Errors stay until they are dismissed.

import { signal } from '@preact/signals';
import { X } from 'lucide-preact';
import { type Action } from '../../../src/model/facts/action.ts';
import { asApiError } from '../api/client.ts';
import type { Tone } from './badge.tsx';
import { Advice, Notice } from './states.tsx';

const shownMs = 6000;
const maxToasts = 4;

interface Toast {
  readonly id: number;
  readonly text: string;
  readonly tone: Tone;
  readonly hint: string;
  readonly actions: readonly Action[];
}

const toasts = signal<readonly Toast[]>([]);
let nextId = 0;

function dismiss(id: number): void {
  toasts.value = toasts.value.filter((other) => other.id !== id);
}

export function toast(
  text: string,
  tone: Tone = 'good',
  hint = '',
  actions: readonly Action[] = [],
): void {
  const id = nextId++;
  const others = toasts.value.filter((other) => other.text !== text);
  toasts.value = [...others, { id, text, tone, hint, actions }].slice(-maxToasts);
  if (tone !== 'danger') setTimeout(() => dismiss(id), shownMs);
}

export function toastError(thrown: unknown): void {
  const error = asApiError(thrown);
  toast(error.message, 'danger', error.hint, error.actions);
}

export function Toasts() {
  return (
    <div class="toasts" role="status" aria-atomic="false">
      {toasts.value.map(({ id, text, tone, hint, actions }) => (
        <div key={id} class="toast">
          <Notice tone={tone} title={text}>
            {hint !== '' && <Advice text={hint} actions={actions} />}
          </Notice>
          <button type="button" aria-label="Dismiss" onClick={() => dismiss(id)}>
            <X size={16} aria-hidden="true" />
          </button>
        </div>
      ))}
    </div>
  );
}
