// Names the hosts that a list could not ask.

import { plural } from '../format.ts';
import { Notice, Paragraphs } from './states.tsx';

const maxShown = 4;

export function Gaps({
  what,
  gaps,
}: {
  what: string;
  gaps: readonly { host: string; text: string }[];
}) {
  if (gaps.length === 0) return null;
  const rest = gaps.slice(maxShown).map(({ host }) => host);
  return (
    <Notice
      tone="warning"
      title={`${what} of ${gaps.length === 1 ? gaps[0]?.host : plural(gaps.length, 'host')} may be missing`}
    >
      <Paragraphs texts={gaps.slice(0, maxShown).map(({ text }) => text)} />
      {rest.length > 0 && <p>Also: {rest.join(', ')}.</p>}
    </Notice>
  );
}
