// How full or how busy something is. A high level has a word beside its colour.

import { loadLevel } from '../../../src/model/monitoring/load-level.ts';
import { roundSize } from '../../../src/model/quantities.ts';
import type { Word } from './badge.tsx';
import { Progress } from './progress.tsx';

const levels = {
  normal: null,
  high: ['High', 'warning'],
  'very high': ['Very high', 'danger'],
} as const;

interface LoadProps {
  readonly label: string;
  /** In place of the level that follows from the share; null: normal. */
  readonly level?: Word | null;
}

export function LoadBar(props: LoadProps & { share: number; text: string }) {
  const { label, share, text, level = levels[loadLevel(share)] } = props;
  const [word, tone] = level ?? [undefined, 'info'];
  return <Progress label={label} fraction={share} tone={tone} text={text} alarm={word} />;
}

export function Usage(props: LoadProps & { usedBytes: number; totalBytes: number }) {
  const { usedBytes, totalBytes, ...bar } = props;
  if (totalBytes <= 0) return <span class="muted">–</span>;
  const text = `${roundSize(usedBytes)} of ${roundSize(totalBytes)}`;
  return <LoadBar {...bar} share={usedBytes / totalBytes} text={text} />;
}
