// Connects a refusal with the fields of a dialog: the key that it names, and the options that its advice names.

import type { Signal } from '@preact/signals';
import { createContext } from 'preact';
import { useContext, useLayoutEffect } from 'preact/hooks';
import { ApiError } from '../api/client.ts';

export interface FieldKeys {
  /** Where its value is in the request, such as `nics.0.addresses`. */
  readonly requestKey?: string | undefined;
  /** Its key in the form, which `bind` gives. It stands for a key of the request that has this name, in any unit. */
  readonly formKey?: string | undefined;
}

export interface ShownField extends FieldKeys {
  /** The element id of its control. */
  readonly id: string;
  readonly label: string;
}

interface Form {
  readonly error: ApiError | null;
  readonly fields: Signal<readonly ShownField[]>;
}

export const DialogForm = createContext<Form | null>(null);

const withoutUnit = (key: string): string => key.replace(/(Bytes|[MG]iB|Ms|Seconds|Days)$/, '');

/** The field that holds the value at `path`, or a part of it. Of two fields with one form key, neither is. */
export function fieldAt(
  fields: readonly ShownField[],
  path: readonly string[],
): ShownField | undefined {
  const exact = fields.find(({ requestKey }) => `${path.join('.')}.`.startsWith(`${requestKey}.`));
  const name = withoutUnit(path.findLast((step) => !/^\d+$/.test(step)) ?? '');
  const alike = fields.filter((it) => !it.requestKey && withoutUnit(it.formKey ?? '-') === name);
  return exact ?? (alike.length === 1 ? alike[0] : undefined);
}

export function refusedField({ error, fields }: Form): ShownField | undefined {
  return error?.details?.kind === 'invalid-field'
    ? fieldAt(fields.value, error.details.path)
    : undefined;
}

/** For a request that has a field's value in its path: shows an error with this code at the field. */
export function atField(key: string, code: string): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof ApiError) || error.code !== code) throw error;
    const { status, message, hint: todo, actions } = error;
    const details = { kind: 'invalid-field' as const, path: [key], problem: message };
    throw new ApiError(status, { code, message, todo, actions, details });
  };
}

export function focusField({ id }: Pick<ShownField, 'id'>): void {
  const control = document.getElementById(id);
  control?.closest('details')?.setAttribute('open', '');
  control?.focus();
  control?.parentElement?.scrollIntoView({ block: 'nearest' });
}

/** Makes a field known to its dialog. Returns the error if it is about that field, which then gets the focus. */
export function useFieldProblem({ id, label, requestKey, formKey }: ShownField): ApiError | null {
  const form = useContext(DialogForm);
  const fields = form?.fields;
  useLayoutEffect(() => {
    if (fields === undefined) return undefined;
    const field = { id, label, requestKey, formKey };
    fields.value = [...fields.peek(), field];
    return () => {
      fields.value = fields.peek().filter((other) => other !== field);
    };
  }, [fields, id, label, requestKey, formKey]);
  const own = form !== null && refusedField(form)?.id === id ? form.error : null;
  useLayoutEffect(() => {
    if (own !== null) focusField({ id });
  }, [own]);
  return own;
}
