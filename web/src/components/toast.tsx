// Short messages about the result of an action. Errors stay until they are dismissed.

import { signal } from '@preact/signals';
import { X } from 'lucide-preact';
import { asApiError } from '../api/client.ts';
import type { Tone } from './badge.tsx';
import { Advice, Notice, Sentence } from './states.tsx';

const shownMs = 6000;
const maxToasts = 4;

interface Toast {
  readonly id: number;
  readonly text: string;
  readonly tone: Tone;
  /** It may quote a guest or another server, so its commands get no buttons. */
  readonly hint: string;
  readonly advice: string;
}

const toasts = signal<readonly Toast[]>([]);
let nextId = 0;

function dismiss(id: number): void {
  toasts.value = toasts.value.filter((other) => other.id !== id);
}

export function toast(text: string, tone: Tone = 'good', hint = '', advice = ''): void {
  const id = nextId++;
  const others = toasts.value.filter((other) => other.text !== text);
  toasts.value = [...others, { id, text, tone, hint, advice }].slice(-maxToasts);
  if (tone !== 'danger') setTimeout(() => dismiss(id), shownMs);
}

export function toastError(thrown: unknown): void {
  const error = asApiError(thrown);
  toast(error.message, 'danger', '', error.hint);
}

export function Toasts() {
  return (
    <div class="toasts" role="status" aria-atomic="false">
      {toasts.value.map(({ id, text, tone, hint, advice }) => (
        <div key={id} class="toast">
          <Notice tone={tone} title={text}>
            {advice === '' ? hint !== '' && <Sentence text={hint} /> : <Advice text={advice} />}
          </Notice>
          <button type="button" aria-label="Dismiss" onClick={() => dismiss(id)}>
            <X size={16} aria-hidden="true" />
          </button>
        </div>
      ))}
    </div>
  );
}
