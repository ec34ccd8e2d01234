// `holdfast completion SHELL`, and the hidden command that the printed script calls.

import { Argument, Command, type CommandUnknownOpts } from '@commander-js/extra-typings';
import type { Io } from '../shell/io.ts';
import { completionScripts } from './scripts.ts';

export function addCompletion(program: CommandUnknownOpts, io: Io): void {
  const script = new Command('completion')
    .description('Print the completion script of a shell')
    .addArgument(new Argument('<shell>', 'the shell').choices(['bash', 'zsh', 'fish'] as const))
    .note(
      'It completes commands, options, and the names of VMs, disks, hosts and policies. Names need access to an API socket.',
    )
    .examples(
      'holdfast completion bash > ~/.local/share/bash-completion/completions/holdfast',
      '# Into a directory of $fpath',
      'holdfast completion zsh > ~/.zfunc/_holdfast',
      'holdfast completion fish > ~/.config/fish/completions/holdfast.fish',
    )
    .action((shell) => io.out(completionScripts[shell]));
  program.addCommand(script);

  const answer = new Command('__complete').argument('[words...]').action(async (words) => {
    const { complete } = await import('./complete.ts');
    const found = await complete(program, words, io.env);
    if (found === 'files') return io.out('files\n');
    io.out(`words\n${found.map(({ word, description }) => `${word}\t${description}\n`).join('')}`);
  });
  program.addCommand(answer, { hidden: true });
}
