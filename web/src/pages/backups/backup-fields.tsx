// The fields that name a repository, and those of a retention.

import { binder, TextField } from '../../components/fields.tsx';
import { type KeepForm, keepLabels, keepRules, type RepositoryForm } from './backup-values.ts';

export function RepositoryFields<Form extends RepositoryForm>(props: {
  value: Form;
  onChange: (value: Form) => void;
  /** The directory may become a repository. */
  isTarget?: boolean;
}) {
  const bind = binder<RepositoryForm>(props.value, (changed) =>
    props.onChange({ ...props.value, ...changed }),
  );
  const more = props.isTarget ? ' An empty or new one becomes a repository.' : '';
  return (
    <>
      <TextField
        label="Repository"
        placeholder="/mnt/backup"
        hint={`A directory that all hosts mount.${more}`}
        required
        {...bind('repository')}
      />
      <TextField
        label="Key file"
        hint="A file on the hosts. Leave it empty if the repository is not encrypted."
        {...bind('keyFile')}
      />
    </>
  );
}

export function KeepFields(props: { value: KeepForm; onChange: (value: KeepForm) => void }) {
  const bind = binder(props.value, props.onChange);
  return (
    <div class="grid backup-keep">
      {keepRules.map((rule) => (
        <TextField
          key={rule}
          label={`Keep ${keepLabels[rule].toLowerCase()}`}
          type="number"
          min={1}
          max={10_000}
          {...bind(rule)}
        />
      ))}
    </div>
  );
}
