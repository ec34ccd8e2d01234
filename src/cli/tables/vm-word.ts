// A VM's state in the colour that the web UI gives it.

import type { VmWord } from '../../model/vm/vm-words.ts';
import type { Io } from '../shell/io.ts';

const colours = { good: 'green', info: 'cyan', warning: 'yellow', danger: 'red' } as const;

export function wordText(io: Io, [text, tone]: VmWord): string {
  return tone === 'neutral' ? text : io.style(colours[tone], text);
}
