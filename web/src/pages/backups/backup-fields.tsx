// The fields that name a repository, and those of a retention.

import { retentionRules } from '../../../../src/model/backup/backup.ts';
import { refusal } from '../../api/session.ts';
import {
  type Bound,
  binder,
  NumberField,
  namedOptions,
  SelectField,
  TextField,
} from '../../components/fields.tsx';
import { type KeepForm, keepLabels, type RepositoryForm } from './backup-values.ts';
import { useNamedRepositories } from './chosen-repository.ts';

interface Props<Form> extends Bound<Form> {
  /** The directory may become a repository. */
  readonly isTarget?: boolean;
  /** The request has it as `to` and `toKeyFile`. */
  readonly isOfCopy?: boolean;
}

/** A choice among the named repositories, if there are any, or else a directory and its key file. */
export function RepositoryFields<Form extends RepositoryForm>(props: Props<Form>) {
  const change = (changed: RepositoryForm) => props.onChange({ ...props.value, ...changed });
  const bind = binder<RepositoryForm>(props.value, change);
  const named = useNamedRepositories().data ?? [];
  const chosen = named.find(({ name }) => name === props.value.repository);
  const isAdmin = refusal({ role: 'admin' }) === null;
  const more = props.isTarget ? ' An empty or new one becomes a repository.' : '';
  return (
    <>
      {named.length > 0 && (
        <SelectField
          label="Repository"
          hint={chosen?.location}
          options={namedOptions(
            [...named.map(({ name }) => name), ...(isAdmin ? [''] : [])],
            'A directory…',
          )}
          value={chosen?.name ?? ''}
          onChange={(repository) => change({ repository, keyFile: '' })}
        />
      )}
      {!chosen && !isAdmin && <p>You can use only named repositories, which an admin adds.</p>}
      {!chosen && isAdmin && (
        <>
          <TextField
            label={named.length > 0 ? 'Directory' : 'Repository'}
            placeholder="/mnt/backup"
            hint={`A directory that all hosts mount.${more}`}
            required
            requestKey={props.isOfCopy ? 'to' : undefined}
            {...bind('repository')}
          />
          <TextField
            label="Key file"
            hint="A file on the hosts. Leave it empty if the repository is not encrypted."
            requestKey={props.isOfCopy ? 'toKeyFile' : undefined}
            {...bind('keyFile')}
          />
        </>
      )}
    </>
  );
}

export function KeepFields(props: Bound<KeepForm> & { ofCopies?: boolean }) {
  const bind = binder(props.value, props.onChange);
  return (
    <div class="grid backup-keep">
      {retentionRules.map((rule) => (
        <NumberField
          key={rule}
          label={
            props.ofCopies ? `${keepLabels[rule]} copies` : `Keep ${keepLabels[rule].toLowerCase()}`
          }
          min={1}
          max={10_000}
          {...bind(rule)}
        />
      ))}
    </div>
  );
}
