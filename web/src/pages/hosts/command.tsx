// Commands that must be run on a host itself, ready to be copied.

import { Copy } from 'lucide-preact';
import { Button } from '../../components/button.tsx';
import { toast } from '../../components/toast.tsx';

export function Commands({ lines }: { lines: readonly string[] }) {
  const text = lines.join('\n');
  const copy = () => navigator.clipboard.writeText(text).then(() => toast('Copied'));
  return (
    <div class="commands">
      <code class="prewrap">{text}</code>
      <Button icon={Copy} label="Copy the commands" onClick={copy} />
    </div>
  );
}
