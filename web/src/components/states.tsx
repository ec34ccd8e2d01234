// What stands in for content that is loading, absent or refused, and notices within a page.

import { CircleAlert, CircleCheck, Info, type LucideIcon, TriangleAlert } from 'lucide-preact';
import { type ComponentChildren, type ComponentType, createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { type Action } from '../../../src/model/facts/action.ts';
import { type Advice as AdviceReply } from '../../../src/schema/monitoring/why.ts';
import type { ApiError } from '../api/client.ts';
import type { Resource } from '../api/resource.ts';
import type { Tone } from './badge.tsx';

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

const quoted = /`([^`]+)`/;

/** A sentence of the API, whose commands are between backticks. It stays text. */
export function Sentence({ text }: { text: string }) {
  return text.split(quoted).map((part, index) => (index % 2 ? <code>{part}</code> : part));
}

/** The application provides the button, which is itself made of these components. */
export const ActionButtons = createContext<ComponentType<{ action: Action }>>(() => null);

/** A `Sentence` that says what to do now, with a button for each action that the UI offers. An older host sends none. */
export function Advice({
  text,
  actions = [],
}: {
  text: string;
  actions?: readonly Action[] | undefined;
}) {
  const ActionButton = useContext(ActionButtons);
  return [<Sentence text={text} />, ...actions.map((action) => <ActionButton action={action} />)];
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

export function ErrorState({ error }: { error: ApiError }) {
  return (
    <div role="alert">
      <Notice tone="danger" title={error.message}>
        {error.hint !== '' && <Advice text={error.hint} actions={error.actions} />}
      </Notice>
    </div>
  );
}

export function EmptyState(props: {
  icon?: LucideIcon;
  title: string;
  children?: ComponentChildren;
}) {
  const { icon: Icon, title, children } = props;
  return (
    <div class="empty">
      {Icon && <Icon size={28} aria-hidden="true" />}
      <strong>{title}</strong>
      {children}
    </div>
  );
}

export function Loading() {
  return (
    <div class="empty loading" role="status">
      <span class="spinner" /> Loading…
    </div>
  );
}

/** Shows a resource once it has loaded. A lost host has its own banner, so that error is not repeated over old data. */
export function Loaded<Reply>(props: {
  resource: Resource<Reply>;
  children: (data: Reply) => ComponentChildren;
}) {
  const { data, error } = props.resource;
  if (data === undefined) return error ? <ErrorState error={error} /> : <Loading />;
  return (
    <>
      {error && error.status !== 0 && <ErrorState error={error} />}
      {props.children(data)}
    </>
  );
}
