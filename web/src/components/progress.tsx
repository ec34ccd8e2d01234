// A bar for the progress of work, or for how full something is.

import type { Tone } from './badge.tsx';

interface ProgressProps {
  /** For screen readers. */
  readonly label: string;
  /** From 0 to 1; null if it is not known. */
  readonly fraction: number | null;
  readonly tone?: Tone;
  /** Shown below the bar, such as `3 of 8 GiB`. */
  readonly text?: string;
  /** Follows the text, in the bar's colour, such as `High`. */
  readonly alarm?: string | undefined;
}

export function Progress({ label, fraction, tone = 'info', text, alarm }: ProgressProps) {
  const percent = fraction === null ? undefined : Math.min(100, Math.max(0, 100 * fraction || 0));
  return (
    <div class={`progress tone-${tone}`}>
      <div
        role="progressbar"
        aria-label={label}
        aria-valuenow={percent === undefined ? undefined : Math.round(percent)}
        aria-valuetext={alarm === undefined ? text : `${text}, ${alarm}`}
      >
        <div style={{ width: `${percent ?? 35}%` }} />
      </div>
      {text !== undefined && (
        <small class="muted">
          {text}
          {alarm !== undefined && (
            <>
              {' '}
              <strong>{alarm}</strong>
            </>
          )}
        </small>
      )}
    </div>
  );
}
