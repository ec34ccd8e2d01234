// The buttons for the actions of the API's advice. Each asks before it changes something.

import { useLocation } from 'preact-iso';
import { type Action, commandOf } from '../../../src/model/facts/action.ts';
import { call } from '../api/client.ts';
import { Button } from '../components/button.tsx';
import { confirm, openDialog } from '../components/dialog.tsx';
import { toast } from '../components/toast.tsx';
import { type Offer, perform, suggestionsFor } from './suggestion.ts';

function ask(action: Action, { label, effect, warning, typeToConfirm, goesOn }: Offer): void {
  confirm({
    title: `${label}?`,
    body: (
      <>
        <p>
          {effect} {warning}
        </p>
        <p class="muted">
          As a command: <code>{commandOf(action)}</code>
        </p>
      </>
    ),
    action: label,
    isDestructive: warning !== undefined,
    ...(typeToConfirm && { typeToConfirm }),
    run: () => perform(action).then(() => toast(`${label}: ${goesOn ? 'started' : 'done'}`)),
  });
}

async function check(repository: string): Promise<void> {
  const [{ CheckDialog }, result] = await Promise.all([
    import('../pages/backups/named/check-dialog.tsx'),
    call('POST /v1/backup-repositories/:repository/check', { repository }),
  ]);
  openDialog(<CheckDialog name={repository} result={result} />);
}

function choose(action: Action, offer: Offer) {
  return action.route === 'POST /v1/backup-repositories/:repository/check'
    ? check(String(action.params['repository']))
    : ask(action, offer);
}

export function SuggestedActions({ actions }: { actions: readonly Action[] }) {
  return suggestionsFor(actions, useLocation().url).map(({ action, suggestion }) => (
    <span class="suggestion">
      {'href' in suggestion ? (
        <a
          class="button"
          href={suggestion.href}
          title={commandOf(action)}
          onClick={(event) => event.currentTarget.closest('dialog')?.close()}
        >
          {suggestion.label}
        </a>
      ) : (
        <Button needs={action.route} onClick={() => choose(action, suggestion)}>
          {suggestion.label}
        </Button>
      )}
    </span>
  ));
}
