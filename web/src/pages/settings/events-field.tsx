// The choice of the events that a receiver gets.

import { eventTypes } from '../../../../src/model/events.ts';
import { type Bound, namedOptions, SelectField, TextField } from '../../components/fields.tsx';

const known = Object.keys(eventTypes)
  .sort()
  .flatMap((type) => [type.replace(/\..*/, '.*'), type]);
const options = namedOptions(['', ...known], 'Choose…');

export const selectorsIn = (text: string): string[] => [...new Set(text.match(/[^\s,]+/g))];

export function EventsField(props: Bound<string>) {
  const add = (selector: string) =>
    props.onChange(selectorsIn(`${props.value} ${selector}`).join(', '));
  return (
    <>
      <TextField
        label="Events"
        hint="Types, groups such as failover.*, or * for all."
        required
        {...props}
      />
      <SelectField<string> label="Add a type or group" options={options} value="" onChange={add} />
    </>
  );
}
