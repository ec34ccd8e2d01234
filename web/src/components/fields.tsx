// Form fields, each with its label and hint.

import type { ComponentChildren, InputHTMLAttributes } from 'preact';
import { useId } from 'preact/hooks';

interface FieldProps<Value> {
  readonly label: string;
  readonly value: Value;
  readonly onChange: (value: Value) => void;
  readonly hint?: ComponentChildren;
}

/** Makes the props of a field from a key of `value`. */
export function binder<Value>(value: Value, onChange: (value: Value) => void) {
  return <Key extends keyof Value>(key: Key) => ({
    value: value[key],
    onChange: (changed: Value[Key]) => onChange({ ...value, [key]: changed }),
  });
}

export function Field(props: {
  label: string;
  hint?: ComponentChildren;
  children: (control: { id: string; 'aria-describedby': string | undefined }) => ComponentChildren;
}) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{props.label}</label>
      {props.children({ id, 'aria-describedby': props.hint ? `${id}-hint` : undefined })}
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
  const { label, hint, value, onChange, ...input } = props;
  return (
    <Field label={label} hint={hint}>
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

export function TextAreaField({ label, hint, value, onChange }: FieldProps<string>) {
  return (
    <Field label={label} hint={hint}>
      {(control) => (
        <textarea
          {...control}
          rows={3}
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

/** The options of a select field, from their labels by value. */
export function optionsFrom<Value extends string>(
  labels: Readonly<Record<Value, string>>,
): Option<Value>[] {
  return (Object.keys(labels) as Value[]).map((value) => ({ value, label: labels[value] }));
}

export function SelectField<Value extends string>(
  props: FieldProps<Value> & { options: readonly Option<Value>[] },
) {
  return (
    <Field label={props.label} hint={props.hint}>
      {(control) => (
        <select
          {...control}
          value={props.value}
          onChange={(event) => props.onChange(event.currentTarget.value as Value)}
        >
          {props.options.map(({ value, label, disabled }) => (
            <option key={value} value={value} disabled={disabled}>
              {label}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

export function CheckField({ label, hint, value, onChange }: FieldProps<boolean>) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={value}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      <span>
        {label}
        {hint && <small class="muted">{hint}</small>}
      </span>
    </label>
  );
}
