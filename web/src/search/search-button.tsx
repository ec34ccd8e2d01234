// Opens the search, also with `/` and Ctrl-K. The search itself is loaded when it is first used.

import { Search } from 'lucide-preact';
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { toastError } from '../components/toast.tsx';

/** Fields keep their keys, as do a guest's serial console (a textarea) and its screen (a canvas). */
const takesKeys = 'input:not([type=checkbox], [type=radio]), textarea, select, canvas';

function isShortcut(event: KeyboardEvent): boolean {
  const { key, ctrlKey, metaKey, target } = event;
  if (event.defaultPrevented || document.querySelector('dialog[open]')) return false;
  if (target instanceof Element && target.matches(takesKeys)) return false;
  return ctrlKey || metaKey ? key === 'k' : key === '/';
}

export function SearchButton() {
  const [dialog, setDialog] = useState<VNode | null>(null);
  /** What is typed while the search loads; null at other times. */
  const typed = useRef<string | null>(null);

  async function open(): Promise<void> {
    typed.current ??= '';
    const takeTyped = (): string => {
      const text = typed.current ?? '';
      typed.current = null;
      return text;
    };
    try {
      const { SearchDialog } = await import('./search-dialog.tsx');
      setDialog(<SearchDialog takeTyped={takeTyped} onClose={() => setDialog(null)} />);
    } catch {
      takeTyped();
      toastError(new Error('The search could not be loaded. Reload the page.'));
    }
  }

  useEffect(() => {
    function onKey(event: KeyboardEvent): void {
      const character = event.key === 'Enter' ? '\n' : event.key;
      if (isShortcut(event)) void open();
      else if (typed.current !== null && character.length === 1) typed.current += character;
      else return;
      event.preventDefault();
    }
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);

  return (
    <>
      <button
        type="button"
        class="search-button button"
        aria-label="Search"
        aria-haspopup="dialog"
        aria-keyshortcuts="/ Control+K Meta+K"
        onClick={() => void open()}
      >
        <Search size={16} aria-hidden="true" />
        <span>Search</span>
        <kbd aria-hidden="true">/</kbd>
      </button>
      {dialog}
    </>
  );
}
