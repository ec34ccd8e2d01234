// Where a schedule copies its backups, and which copies it keeps.

import {
  type Bound,
  binder,
  CheckField,
  namedOptions,
  SelectField,
} from '../../../components/fields.tsx';
import { KeepFields } from '../backup-fields.tsx';
import type { ScheduleForm } from '../backup-values.ts';
import { useNamedRepositories } from '../chosen-repository.ts';

export function CopyFields({ value, onChange }: Bound<ScheduleForm>) {
  const bind = binder(value, onChange);
  const named = useNamedRepositories().data ?? [];
  const isEncrypted = (name: string) => named.some((one) => one.name === name && one.encrypted);
  const losesKey =
    (value.keyFile !== '' || isEncrypted(value.repository)) && !isEncrypted(value.copyTo);
  const others = named.map(({ name }) => name).filter((name) => name !== value.repository);
  const options = namedOptions(['', ...others, value.copyTo], 'No copy');
  if (options.length === 1) return null;
  return (
    <>
      <SelectField
        label="Copy to"
        hint={value.copyTo && 'Without a count of their own, copies are kept like the originals.'}
        options={options}
        {...bind('copyTo')}
      />
      {value.copyTo && losesKey && (
        <CheckField
          label="Allow unencrypted copies"
          hint={`The backups are encrypted, and ${value.copyTo} is not.`}
          {...bind('copyUnencrypted')}
        />
      )}
      {value.copyTo && <KeepFields ofCopies {...bind('copyKeep')} />}
    </>
  );
}
