// Runs the poller and records every response of the guests' HTTP services.

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { entryPoint } from '../../platform/program-files.ts';
import type { GuestReports } from './guest-reports.ts';
import type { Answer } from './poller.ts';

export interface ServiceLog {
  /** In the order of arrival. Throws if the poller has failed. */
  answers(url: string): readonly Answer[];
  stop(): Promise<void>;
}

/** `onClient` are the arguments that put a command where it can reach the URLs. */
export function pollServices(onClient: readonly string[], urls: readonly string[]): ServiceLog {
  const [program = '', ...args] = [...onClient, process.execPath, entryPoint('poller'), ...urls];
  // A group of its own: Ctrl-C is for the demo.
  const child = spawn(program, args, { detached: true, stdio: ['pipe', 'pipe', 'inherit'] });
  const answers = new Map<string, Answer[]>(urls.map((url) => [url, []]));
  let failure: string | null = null;
  child.once('error', (error) => (failure = error.message));
  child.once('exit', (code, signal) => (failure = signal ?? `exit status ${code}`));
  const closed = new Promise((resolve) => child.once('close', resolve));
  child.stdin.on('error', () => undefined);
  createInterface(child.stdout).on('line', (line) => {
    const answer = JSON.parse(line) as Answer;
    answers.get(answer.url)?.push(answer);
  });
  return {
    answers(url) {
      if (failure !== null) throw new Error(`The HTTP poller exited: ${failure}`);
      return answers.get(url) ?? [];
    },
    async stop() {
      child.stdin.end();
      await closed;
    },
  };
}

/** The first answer of a later boot. An answer of the old guest may still arrive after the failure, and does not end
 * the outage. */
export function firstAnswerAfterRestart(answers: readonly Answer[]): Answer | undefined {
  return answers.find(({ boot }) => boot !== answers[0]?.boot);
}

/** The reports of a guest that says nothing on its console. Its service answers only with committed numbers. */
export function reportsOfAnswers(answers: readonly Answer[]): GuestReports {
  const boots = new Map(answers.map(({ boot, counterAtBoot }) => [boot, counterAtBoot]));
  const lastBoot = [...boots.keys()].at(-1);
  const counters = answers.filter(({ boot }) => boot === lastBoot).map(({ counter }) => counter);
  return {
    reads: [...boots.values()],
    lastWrote: counters.length === 0 ? null : Math.max(...counters),
    damage: answers.every(({ intact }) => intact) ? [] : ['the database failed its check'],
  };
}
