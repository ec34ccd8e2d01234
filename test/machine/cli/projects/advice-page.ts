// The web UI's advice for warnings, errors and findings, as HTML. It imports JSX, so a test has to bundle it.

import { h } from 'preact';
import { LocationProvider } from 'preact-iso';
import prerender from 'preact-iso/prerender';
import { ActionButtons, Advice, FindingAdvice } from '../../../../web/src/components/states.tsx';
import { SuggestedActions } from '../../../../web/src/suggestions/action-button.tsx';

export async function advicePage(problems, findings): Promise<string> {
  const advice = [
    ...problems.map(({ fix, todo, actions }) => h(Advice, { text: fix ?? todo, actions })),
    ...findings.flatMap(({ actions }) => actions).map((one) => h(FindingAdvice, { advice: one })),
  ];
  const content = h(ActionButtons.Provider, { value: SuggestedActions }, advice);
  return (await prerender(h(LocationProvider, null, content))).html;
}
