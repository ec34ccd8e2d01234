// A state in a word. The colour repeats the word and never replaces it.

import type { ComponentChildren } from 'preact';

export type Tone = 'neutral' | 'good' | 'info' | 'warning' | 'danger';

export function Badge({
  tone = 'neutral',
  children,
}: {
  tone?: Tone;
  children: ComponentChildren;
}) {
  return <span class={`badge tone-${tone}`}>{children}</span>;
}

export type Word = readonly [text: string, tone: Tone];

export const badge = ([text, tone]: Word) => <Badge tone={tone}>{text}</Badge>;
