// How full something is.

import { formatBytes } from '../format.ts';
import { Progress } from './progress.tsx';

const [warningShare, dangerShare] = [0.8, 0.95];

export function Usage(props: { label: string; usedBytes: number; totalBytes: number }) {
  const { label, usedBytes, totalBytes } = props;
  if (totalBytes <= 0) return <span class="muted">–</span>;
  const share = usedBytes / totalBytes;
  const tone = share >= dangerShare ? 'danger' : share >= warningShare ? 'warning' : 'info';
  const text = `${formatBytes(usedBytes)} of ${formatBytes(totalBytes)}`;
  return <Progress label={label} fraction={share} tone={tone} text={text} />;
}
