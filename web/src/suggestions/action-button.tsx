// The button for an action of the API's advice. It asks before it sends the request.

import { useLocation } from 'preact-iso';
import { type Action, commandOf } from '../../../src/model/facts/action.ts';
import { Button } from '../components/button.tsx';
import { confirm } from '../components/dialog.tsx';
import { toast } from '../components/toast.tsx';
import { type Offer, perform, suggestionFor } from './suggestion.ts';

function ask(action: Action, { label, warning, typeToConfirm }: Offer): void {
  confirm({
    title: `${label}?`,
    body: (
      <>
        This does the same as <code>{commandOf(action)}</code>. {warning}
      </>
    ),
    action: label,
    isDestructive: warning !== undefined,
    ...(typeToConfirm && { typeToConfirm }),
    run: () => perform(action).then(() => toast(`${label}: done`)),
  });
}

export function ActionButton({ action }: { action: Action }) {
  const { url } = useLocation();
  const suggestion = suggestionFor(action);
  if (suggestion === null || suggestion === url) return null;
  return (
    <span class="suggestion">
      {typeof suggestion === 'string' ? (
        <a
          class="button"
          href={suggestion}
          title={commandOf(action)}
          onClick={(event) => event.currentTarget.closest('dialog')?.close()}
        >
          Show
        </a>
      ) : (
        <Button needs={action.route} onClick={() => ask(action, suggestion)}>
          {suggestion.label}
        </Button>
      )}
    </span>
  );
}
