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

/** A state, with a note on it below. */
export function NotedBadge({ word, note }: { word: Word; note: ComponentChildren }) {
  return (
    <>
      {badge(word)}
      {note && <p class="muted">{note}</p>}
    </>
  );
}
