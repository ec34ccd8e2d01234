// The `--no-trace` option of `sim run` and `lab run`, and its hidden alias `--no-story`.

import { Option } from '@commander-js/extra-typings';

export const noTrace = () =>
  new Option('--no-trace', 'Print only the check results, not the trace of events');

export const noTraceAlias = () => new Option('--no-story').hideHelp();

export function wantsTrace(options: { readonly trace: boolean; readonly story: boolean }): boolean {
  return options.trace && options.story;
}
