// A dialog that changes the hosts' networks. Only the plan that it has shown can be begun. A plan starts programs on every
// host, so it is made on request, not at each keystroke.

import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type {
  NetworkPlan,
  NetworkRequest,
} from '../../../../../src/schema/network/host-network.ts';
import { type ApiError, asApiError, call } from '../../../api/client.ts';
import { Button } from '../../../components/button.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { TextField } from '../../../components/fields.tsx';
import { Alert, ErrorState, Notice, Paragraphs } from '../../../components/states.tsx';
import { plural } from '../../../format.ts';
import { type PlanGroup, planGroups, wordsIn } from './rows.ts';

/** What a form asks for, or its mistakes. */
export type Wish =
  | { readonly mistakes: readonly string[] }
  | {
      readonly request: NetworkRequest;
      readonly located?: (refusal: NetworkPlan['refusals'][number]) => string;
    };

interface Answer {
  /** The form for which it holds. */
  readonly question: string;
  readonly error?: ApiError;
  readonly reasons?: readonly string[];
  readonly planned?: { readonly plan: NetworkPlan; readonly body: NetworkRequest };
}

async function answerTo(wish: Wish, hosts: string[]): Promise<Omit<Answer, 'question'>> {
  if ('mistakes' in wish) return { reasons: wish.mistakes };
  const body = { ...wish.request, ...(hosts.length > 0 && { hosts }) };
  const plan = await call('POST /v1/network/plan', { body });
  const reasons = plan.refusals.map((it) => wish.located?.(it) ?? it.text);
  return { reasons, planned: { plan, body } };
}

function Group({ group: { names, changes, warnings, isEmptied, vms } }: { group: PlanGroup }) {
  const guests = isEmptied ? `emptied first (${plural(vms, 'VM')})` : 'no guest is moved';
  return (
    <div>
      <strong>{names.join(', ')}:</strong> <span class="muted">{guests}</span>
      <ul class="network-changes">
        {changes.map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
      {warnings.length > 0 && (
        <Notice tone="warning">
          <Paragraphs texts={warnings} />
        </Notice>
      )}
    </div>
  );
}

function Result({ answer }: { answer: Answer }) {
  const { error, reasons = [], planned } = answer;
  const element = useRef<HTMLElement>(null);
  useLayoutEffect(() => element.current?.scrollIntoView({ block: 'nearest' }), [answer]);
  const groups = planned ? planGroups(planned.plan) : [];
  return (
    <section ref={element} class="stack" aria-label="Plan" aria-live="polite">
      {error && <ErrorState error={error} />}
      {reasons.length > 0 && (
        <Alert title="The change cannot begin">
          <Paragraphs texts={reasons} most={20} />
        </Alert>
      )}
      {planned && groups.length + reasons.length === 0 && (
        <Notice tone="good">The hosts have these networks already.</Notice>
      )}
      {groups.map((group) => (
        <Group key={group.names[0]} group={group} />
      ))}
    </section>
  );
}

function whyNot(answer: Answer | null): string | null {
  if (answer?.planned === undefined) return 'Show the plan first.';
  const isIdle = answer.planned.plan.hosts.length === 0;
  return answer.reasons?.[0] ?? (isIdle ? 'Nothing would change.' : null);
}

export function PlanDialog(props: {
  title: string;
  /** The values of the fields. A change of them discards the plan. */
  form: unknown;
  wish: () => Wish | Promise<Wish>;
  isDestructive?: boolean;
  children: ComponentChildren;
}) {
  const [hosts, setHosts] = useState('');
  const [last, setLast] = useState<Answer | null>(null);
  const question = JSON.stringify([props.form, hosts]);
  const answer = last?.question === question ? last : null;

  async function showPlan(): Promise<void> {
    setLast(null);
    try {
      setLast({ question, ...(await answerTo(await props.wish(), wordsIn(hosts))) });
    } catch (thrown) {
      setLast({ question, error: asApiError(thrown) });
    }
  }

  async function begin(): Promise<void> {
    if (answer?.planned === undefined) return;
    const { body, plan } = answer.planned;
    await call('POST /v1/network/change', { body: { ...body, plan: plan.id } }).finally(() =>
      setLast(null),
    );
  }

  return (
    <Dialog
      title={props.title}
      submitLabel="Begin the change"
      isDestructive={props.isDestructive ?? false}
      disabledReason={whyNot(answer)}
      onSubmit={begin}
      actions={<Button onClick={showPlan}>Show the plan</Button>}
    >
      {props.children}
      <TextField
        label="Only these hosts"
        hint="In the order of their turns, separated by commas."
        placeholder="All"
        value={hosts}
        onChange={setHosts}
      />
      {answer && <Result answer={answer} />}
    </Dialog>
  );
}
