// Adding a host: the command to run on it, and the news that it has joined.

import { Copy, Plus } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { quote } from 'shlex';
import { call } from '../../api/client.ts';
import { cluster } from '../../api/live.ts';
import { Button } from '../../components/button.tsx';
import { Dialog, openDialog } from '../../components/dialog.tsx';
import { CheckField, Field, TextField, useForm } from '../../components/fields.tsx';
import { Notice } from '../../components/states.tsx';
import { toast } from '../../components/toast.tsx';

const hostNames = () => cluster.value?.hosts.map(({ name }) => name) ?? [];

/** Empty without a value. The value stays one word in a shell. */
function option(flag: string, text: string): string {
  const value = text.trim();
  if (value === '') return '';
  return ` ${flag} ${quote(value)}`;
}

function JoinDialog({ token }: { token: string }) {
  const [form, bind] = useForm({ name: '', site: '', isWitness: false });
  const [before] = useState(hostNames);
  const joined = hostNames().filter((name) => !before.includes(name));
  const command = [
    'holdfast host join',
    option('--name', form.name),
    option('--site', form.site),
    option('--kind', form.isWitness ? 'witness' : ''),
    option('--token', token),
  ].join('');
  const copy = () => navigator.clipboard.writeText(command).then(() => toast('Copied the command'));
  return (
    <Dialog title="Add a host">
      <TextField label="Name" placeholder="The machine's short name" {...bind('name')} />
      <TextField
        label="Site"
        placeholder="None"
        hint="Its failure domain, such as a room."
        {...bind('site')}
      />
      <CheckField
        label="Witness"
        hint="It only votes, and has neither data nor VMs."
        {...bind('isWitness')}
      />
      <Field
        label="Join command"
        hint="Install Holdfast on the new host, and run this there as root. It is valid once, for an hour. Keep it secret."
      >
        {(control) => (
          <textarea
            {...control}
            class="mono"
            rows={4}
            readOnly
            value={command}
            onFocus={(event) => event.currentTarget.select()}
          />
        )}
      </Field>
      <Button variant="primary" icon={Copy} onClick={copy}>
        Copy
      </Button>
      <p>
        For the installer, run <code>holdfast host invite</code> on a host. It shows a code that is
        short enough to type.
      </p>
      {joined.length > 0 && <Notice tone="good" title={`${joined.join(', ')} has joined`} />}
    </Dialog>
  );
}

export function AddHostButton() {
  const begin = async () =>
    openDialog(<JoinDialog token={(await call('POST /v1/hosts/tokens')).token} />);
  return (
    <Button variant="primary" icon={Plus} needs="POST /v1/hosts/tokens" onClick={begin}>
      Add host
    </Button>
  );
}
