// The fields of a VM's settings, made from their declarations.

import type { ComponentChildren } from 'preact';
import type { Setting } from '../../../../../src/model/vm/settings/setting.ts';
import { vmSettings } from '../../../../../src/model/vm/settings/table.ts';
import {
  type Bound,
  CheckField,
  NumberField,
  SelectField,
  TextAreaField,
  TextField,
} from '../../../components/fields.tsx';
import { type FormKey, formKeys, type Machine, units } from './machine-values.ts';

export type MachineProps = Bound<Machine>;

type Form = NonNullable<Setting['form']>;

export function SettingField(props: MachineProps & { name: FormKey; hint?: ComponentChildren }) {
  const { type, form }: Pick<Setting, 'type'> & { form: Form } = vmSettings[props.name];
  const { label, hint = props.hint, placeholder = '', choices, hasLines } = form;
  const onChange = (value: unknown) => props.onChange({ ...props.value, [props.name]: value });
  const value = props.value[props.name];
  const common = { label, hint, onChange, requestKey: props.name };
  if (typeof value === 'boolean') return <CheckField {...common} value={value} />;
  const field = { ...common, value };
  if (choices !== undefined) return <SelectField {...field} options={choices} />;
  if (hasLines) return <TextAreaField {...field} />;
  const unit = units[type.kind];
  if (unit === undefined) return <TextField {...field} />;
  const number = { min: 1, label: label + unit.suffix, placeholder } as const;
  const range = 'max' in type && {
    min: type.min / unit.size,
    max: type.max / unit.size,
    step: type.kind === 'count' ? 1 : 'any',
  };
  return <NumberField {...field} {...number} {...range} />;
}

/** The fields of one part of the form. Its numbers stand side by side, at the place of the first. */
export function SettingFields({ part, ...props }: MachineProps & { part: Form['part'] }) {
  const keys = formKeys.filter((key) => vmSettings[key].form.part === part);
  const numbers = keys.filter((key) => vmSettings[key].type.kind in units);
  const field = (key: FormKey) => <SettingField key={key} name={key} {...props} />;
  const grid = <div class="grid fields">{numbers.map(field)}</div>;
  return (
    <>{keys.map((key) => (numbers.includes(key) ? key === numbers[0] && grid : field(key)))}</>
  );
}
