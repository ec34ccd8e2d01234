// What stands in for content that is loading, absent or refused, and notices within a page.

import { CircleAlert, CircleCheck, Info, type LucideIcon, TriangleAlert } from 'lucide-preact';
import { type ComponentChildren, type ComponentType, createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { type Action, type HintOption, splitAtOptions } from '../../../src/model/facts/action.ts';
import type { Advice as AdviceReply } from '../../../src/schema/monitoring/why.ts';
import type { ApiError } from '../api/client.ts';
import type { Resource } from '../api/resource.ts';
import type { Tone } from './badge.tsx';
import { Card, type CardProps } from './card.tsx';
import { DialogForm, fieldAt, focusField } from './field-problem.ts';

const icons: Readonly<Record<Tone, LucideIcon>> = {
  neutral: Info,
  info: Info,
  good: CircleCheck,
  warning: TriangleAlert,
  danger: CircleAlert,
};

export function Notice(props: { tone?: Tone; title?: string; children?: ComponentChildren }) {
  const { tone = 'info', title, children } = props;
  const Icon = icons[tone];
  return (
    <div class={`notice tone-${tone}`}>
      <Icon size={18} aria-hidden="true" />
      <div>
        {title !== undefined && <strong>{title}</strong>}
        {children && <div>{children}</div>}
      </div>
    </div>
  );
}

/** A failure, which screen readers announce. */
export function Alert(props: { title?: string; children: ComponentChildren }) {
  return (
    <div role="alert">
      <Notice tone="danger" {...props} />
    </div>
  );
}

const quoted = /`([^`]+)`/;

/** A sentence of the API, whose commands are between backticks. It stays text. */
export function Sentence({ text }: { text: string }) {
  return text.split(quoted).map((part, index) => (index % 2 ? <code>{part}</code> : part));
}

export function Paragraph({ text, isMuted }: { text: string; isMuted?: boolean }) {
  return (
    <p class={isMuted ? 'muted' : undefined}>
      <Sentence text={text} />
    </p>
  );
}

/** A paragraph for each of the first `most` texts, and the number of the others. */
export function Paragraphs(props: { texts: readonly string[]; most?: number; isMuted?: boolean }) {
  const { texts, most = Infinity, isMuted = false } = props;
  const rest = texts.length > most ? [`and ${texts.length - most} more`] : [];
  return [...texts.slice(0, most), ...rest].map((text) => (
    <Paragraph text={text} isMuted={isMuted} />
  ));
}

/** The application provides the buttons, which are themselves made of these components. */
export const ActionButtons = createContext<ComponentType<{ actions: readonly Action[] }>>(
  () => null,
);

/** An option of a request, as a link to the field of the dialog that has it. */
function OptionName({ option: { key, flag } }: { option: HintOption }) {
  const field = fieldAt(useContext(DialogForm)?.fields.value ?? [], key.split('.'));
  if (field === undefined) return [<code>{flag.replaceAll('`', '')}</code>, ' on the command line'];
  return (
    <button type="button" class="link" onClick={() => focusField(field)}>
      “{field.label}”
    </button>
  );
}

interface AdviceProps {
  readonly text: string;
  readonly actions?: readonly Action[] | undefined;
  readonly options?: readonly HintOption[] | undefined;
}

/** A `Sentence` that says what to do now, with a button for each action that the UI offers. */
export function Advice({ text, actions = [], options = [] }: AdviceProps) {
  const Buttons = useContext(ActionButtons);
  const parts = splitAtOptions(text, options).map((part) =>
    typeof part === 'string' ? <Sentence text={part} /> : <OptionName option={part} />,
  );
  return [...parts, <Buttons actions={actions} />];
}

/** One piece of a finding's advice. */
export function FindingAdvice({ advice: { text, command, action } }: { advice: AdviceReply }) {
  return (
    <Advice
      text={command === null ? text : `${text}: \`${command}\``}
      actions={action && [action]}
    />
  );
}

export function AdviceList({ actions }: { actions: readonly AdviceReply[] }) {
  const items = actions.map((advice) => (
    <li key={advice.text}>
      <FindingAdvice advice={advice} />
    </li>
  ));
  return items.length > 0 && <ul aria-label="What you can do">{items}</ul>;
}

/** The evidence of a finding, which opens on request. */
export function Evidence({ details }: { details: readonly string[] }) {
  return (
    details.length > 0 && (
      <details class="folded">
        <summary>Details</summary>
        <Paragraphs texts={details} isMuted />
      </details>
    )
  );
}

export function ErrorState({ error }: { error: ApiError }) {
  return (
    <Alert title={error.message}>
      {error.hint !== '' && (
        <Advice text={error.hint} actions={error.actions} options={error.options} />
      )}
    </Alert>
  );
}

interface EmptyProps {
  readonly icon?: LucideIcon;
  readonly title: string;
  readonly children?: ComponentChildren;
}

export function EmptyState({ icon: Icon, title, children }: EmptyProps) {
  return (
    <div class="empty">
      {Icon && <Icon size={28} aria-hidden="true" />}
      <strong>{title}</strong>
      {children}
    </div>
  );
}

export function EmptyCard(props: EmptyProps) {
  return (
    <Card flush>
      <EmptyState {...props} />
    </Card>
  );
}

/** With `error`, the loading has failed. */
export function Loading({ error }: { error?: ApiError | undefined }) {
  if (error) return <ErrorState error={error} />;
  return (
    <div class="empty loading" role="status">
      <span class="spinner" /> Loading…
    </div>
  );
}

interface LoadedProps<Reply> {
  readonly resource: Resource<Reply>;
  readonly children: (data: Reply) => ComponentChildren;
}

/** Shows a resource once it has loaded. A lost host has its own banner, so that error is not repeated over old data. */
export function Loaded<Reply>(props: LoadedProps<Reply>) {
  const { data, error } = props.resource;
  if (data === undefined) return <Loading error={error} />;
  return (
    <>
      {error && error.status !== 0 && <ErrorState error={error} />}
      {props.children(data)}
    </>
  );
}

export function LoadedCard<Reply>(props: Omit<CardProps, 'children'> & LoadedProps<Reply>) {
  const { resource, children, ...card } = props;
  return (
    <Card {...card}>
      <Loaded resource={resource}>{children}</Loaded>
    </Card>
  );
}
