// How full something is.

import { roundSize } from '../../../src/model/quantities.ts';
import { Progress } from './progress.tsx';

const [warningShare, dangerShare] = [0.8, 0.95];

export function Usage(props: { label: string; usedBytes: number; totalBytes: number }) {
  const { label, usedBytes, totalBytes } = props;
  if (totalBytes <= 0) return <span class="muted">–</span>;
  const share = usedBytes / totalBytes;
  const tone = share >= dangerShare ? 'danger' : share >= warningShare ? 'warning' : 'info';
  const text = `${roundSize(usedBytes)} of ${roundSize(totalBytes)}`;
  return <Progress label={label} fraction={share} tone={tone} text={text} />;
}
