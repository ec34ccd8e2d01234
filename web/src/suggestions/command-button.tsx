// The button beside a suggested command. It asks before it runs the command.

import { useLocation } from 'preact-iso';
import { Button } from '../components/button.tsx';
import { confirm } from '../components/dialog.tsx';
import { toast } from '../components/toast.tsx';
import { type Action, suggestionFor } from './commands.ts';

function ask(command: string, { label, warning, typeToConfirm, run }: Action): void {
  confirm({
    title: `${label}?`,
    body: (
      <>
        This does the same as <code>{command}</code>. {warning}
      </>
    ),
    action: label,
    isDestructive: warning !== undefined,
    ...(typeToConfirm && { typeToConfirm }),
    run: () => run().then(() => toast(`${label}: done`)),
  });
}

export function CommandButton({ command }: { command: string }) {
  const { url } = useLocation();
  const suggestion = suggestionFor(command);
  if (suggestion === null || suggestion === url) return null;
  return (
    <span class="suggestion">
      {typeof suggestion === 'string' ? (
        <a
          class="button"
          href={suggestion}
          onClick={(event) => event.currentTarget.closest('dialog')?.close()}
        >
          Show
        </a>
      ) : (
        <Button
          needs={{
            role: suggestion.needs,
            ...(suggestion.needs === 'operator' && { members: 'checked' }),
          }}
          onClick={() => ask(command, suggestion)}
        >
          {suggestion.label}
        </Button>
      )}
    </span>
  );
}
