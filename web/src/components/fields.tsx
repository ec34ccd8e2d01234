// Form fields, each with its label and hint.

import type { ComponentChildren, InputHTMLAttributes, TextareaHTMLAttributes } from 'preact';
import { useId, useState } from 'preact/hooks';
import { capitalised } from '../../../src/model/text/state-words.ts';
import type { ApiError } from '../api/client.ts';
import { type FieldKeys, useFieldProblem } from './field-problem.ts';
import { Advice } from './states.tsx';

/** A value, and the way to change it. */
export interface Bound<Value> {
  readonly value: Value;
  readonly onChange: (value: Value) => void;
  readonly formKey?: string | undefined;
}

interface FieldProps<Value> extends Bound<Value>, FieldKeys {
  readonly label: string;
  readonly hint?: ComponentChildren;
}

/** Makes the props of a field from a key of `value`. */
export function binder<Value>(value: Value, onChange: (value: Value) => void) {
  return <Key extends keyof Value>(key: Key) => ({
    value: value[key],
    formKey: String(key),
    onChange: (changed: Value[Key]) => onChange({ ...value, [key]: changed }),
  });
}

/** The state of a form, with a binder that keeps what has changed since its field was rendered. */
export function useForm<Form>(initial: Form | (() => Form)) {
  const [form, setForm] = useState(initial);
  const bind = <Key extends keyof Form>(key: Key): Bound<Form[Key]> => ({
    value: form[key],
    formKey: String(key),
    onChange: (value) => setForm((last) => ({ ...last, [key]: value })),
  });
  return [form, bind, setForm] as const;
}

interface ControlProps {
  readonly id: string;
  readonly 'aria-describedby': string | undefined;
  readonly 'aria-invalid': true | undefined;
}

function Problem({ id, error }: { id: string; error: ApiError }) {
  const problem = error.details?.kind === 'invalid-field' ? error.details.problem : error.message;
  return (
    <small id={`${id}-problem`} class="field-problem" role="alert">
      <Advice
        text={`${capitalised(problem)}. ${error.hint}`}
        actions={error.actions}
        options={error.options}
      />
    </small>
  );
}

export function Field(
  props: Omit<FieldProps<never>, 'value' | 'onChange'> & {
    children: (control: ControlProps) => ComponentChildren;
  },
) {
  const id = useId();
  const error = useFieldProblem({ ...props, id });
  const describedBy = [error && `${id}-problem`, props.hint && `${id}-hint`].filter(Boolean);
  return (
    <div class="field">
      <label for={id}>{props.label}</label>
      {props.children({
        id,
        'aria-describedby': describedBy.join(' ') || undefined,
        'aria-invalid': error ? true : undefined,
      })}
      {error && <Problem id={id} error={error} />}
      {props.hint && (
        <small id={`${id}-hint`} class="muted">
          {props.hint}
        </small>
      )}
    </div>
  );
}

type InputOptions = Pick<
  InputHTMLAttributes,
  'required' | 'placeholder' | 'autocomplete' | 'autofocus' | 'pattern' | 'min' | 'max' | 'step'
> & { readonly minLength?: number; readonly type?: 'text' | 'password' | 'number' | 'search' };

export function TextField(props: FieldProps<string> & InputOptions) {
  const { label, hint, requestKey, formKey, value, onChange, ...input } = props;
  return (
    <Field {...{ label, hint, requestKey, formKey }}>
      {(control) => (
        <input
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          {...(input as object)}
          {...control}
          value={value}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  );
}

export function NumberField(props: FieldProps<string> & InputOptions) {
  return <TextField {...props} type="number" />;
}

/** The browser fills it in only if it asks for the user's current password. */
export function PasswordField(props: FieldProps<string> & InputOptions & { isCurrent?: boolean }) {
  const { isCurrent, ...field } = props;
  const autocomplete = isCurrent ? 'current-password' : 'new-password';
  return <TextField {...field} type="password" autocomplete={autocomplete} />;
}

export function FileField(props: {
  label: string;
  hint: string;
  disabled?: boolean;
  onChoose: (file: File | undefined, input: HTMLInputElement) => Promise<void>;
}) {
  return (
    <Field label={props.label} hint={props.hint}>
      {(control) => (
        <input
          {...control}
          type="file"
          disabled={props.disabled}
          onChange={({ currentTarget: input }) => void props.onChoose(input.files?.[0], input)}
        />
      )}
    </Field>
  );
}

type AreaOptions = Pick<
  TextareaHTMLAttributes,
  'class' | 'rows' | 'wrap' | 'required' | 'spellcheck'
>;

export function TextAreaField(props: FieldProps<string> & AreaOptions) {
  const { label, hint, requestKey, formKey, value, onChange, ...area } = props;
  return (
    <Field {...{ label, hint, requestKey, formKey }}>
      {(control) => (
        <textarea
          {...control}
          rows={3}
          {...area}
          value={value}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  );
}

export interface Option<Value> {
  readonly value: Value;
  readonly label: string;
  readonly disabled?: boolean;
}

/** Options that show their values. The empty value needs a label. */
export function namedOptions<Value extends string>(
  names: readonly Value[],
  emptyLabel = '',
): Option<Value>[] {
  return [...new Set(names)].map((value) => ({ value, label: value || emptyLabel }));
}

/** A list, or the labels by value. */
type Options<Value extends string> = readonly Option<Value>[] | Readonly<Record<Value, string>>;

export function SelectField<Value extends string>(
  props: FieldProps<Value> & { options: Options<NoInfer<Value>> },
) {
  const options: readonly Option<string>[] = Array.isArray(props.options)
    ? props.options
    : Object.entries(props.options).map(([value, label]) => ({ value, label }));
  return (
    <Field {...props}>
      {(control) => (
        <select
          {...control}
          value={props.value}
          onChange={(event) => props.onChange(event.currentTarget.value as Value)}
        >
          {options.map(({ value, label, disabled }) => (
            <option key={value} value={value} disabled={disabled}>
              {label}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

export function CheckField(props: FieldProps<boolean>) {
  const { label, hint, value, onChange } = props;
  const id = useId();
  const error = useFieldProblem({ ...props, id });
  return (
    <label class="check">
      <input
        id={id}
        type="checkbox"
        checked={value}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      <span>
        {label}
        {error && <Problem id={id} error={error} />}
        {hint && <small class="muted">{hint}</small>}
      </span>
    </label>
  );
}

/** A part of a form that opens on demand. */
export function Folded(props: {
  summary: string;
  isOpen?: boolean | undefined;
  children: ComponentChildren;
}) {
  return (
    <details class="folded" open={props.isOpen}>
      <summary>{props.summary}</summary>
      <div class="stack">{props.children}</div>
    </details>
  );
}
