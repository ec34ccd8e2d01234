// A VM's guest agent: ping it, run a program, or set a password.

import { useState } from 'preact/hooks';
import { agentLimits } from '../../../../../src/model/vm/guest-agent.ts';
import type { ExecReply } from '../../../../../src/schema/vm/guest-agent.ts';
import { call } from '../../../api/client.ts';
import { Button } from '../../../components/button.tsx';
import { Card } from '../../../components/card.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import { NumberField, TextAreaField, TextField, useForm } from '../../../components/fields.tsx';
import { useNewPassword } from '../../../components/new-password.tsx';
import { toast } from '../../../components/toast.tsx';

const blank = {
  program: '',
  args: '',
  input: '',
  seconds: String(agentLimits.defaultTimeoutMs / 1000),
};

export function AgentTab({ vm }: { vm: string }) {
  const [values, bind] = useForm(blank);
  const [end, setEnd] = useState<ExecReply | null>(null);

  async function ping(): Promise<void> {
    const { version } = await call('POST /v1/vms/:vm/agent/ping', { vm, body: {} });
    toast(`The guest agent answers (version ${version})`);
  }

  async function exec(): Promise<void> {
    const { program, input, seconds } = values;
    const args = values.args.split('\n').filter((line) => line !== '');
    const body = { program, args, input, timeoutMs: Number(seconds) * 1000 };
    setEnd(null);
    setEnd(await call('POST /v1/vms/:vm/agent/exec', { vm, body }));
  }

  const execDialog = (
    <Dialog title="Run a program" submitLabel="Run" onSubmit={exec}>
      <TextField label="Program" required {...bind('program')} />
      <TextAreaField label="Arguments" hint="One on each line." {...bind('args')} />
      <TextAreaField label="Input" {...bind('input')} />
      <NumberField
        label="Seconds to wait"
        hint="The program goes on after that, and if you cancel."
        required
        min={1}
        max={agentLimits.maxTimeoutMs / 1000}
        {...bind('seconds')}
      />
    </Dialog>
  );
  return (
    <div class="stack">
      <Card stacked title="Guest agent">
        <p class="muted">The guest must run qemu-guest-agent. It needs no network.</p>
        <div class="row">
          <Button needs="POST /v1/vms/:vm/agent/ping" onClick={ping}>
            Ping
          </Button>
          <DialogButton needs="POST /v1/vms/:vm/agent/exec" dialog={execDialog}>
            Run a program
          </DialogButton>
          <DialogButton
            needs="POST /v1/vms/:vm/agent/set-password"
            dialog={<PasswordDialog vm={vm} />}
          >
            Set a password
          </DialogButton>
        </div>
      </Card>
      {end && <Result end={end} />}
    </div>
  );
}

function Result({ end }: { end: ExecReply }) {
  return (
    <Card
      stacked
      title={end.exitCode === null ? `Ended by signal ${end.signal}` : `Exit code ${end.exitCode}`}
    >
      <Output name="Standard output" text={end.stdout} isTruncated={end.stdoutTruncated} />
      <Output name="Standard error" text={end.stderr} isTruncated={end.stderrTruncated} />
    </Card>
  );
}

function Output({ name, text, isTruncated }: { name: string; text: string; isTruncated: boolean }) {
  return (
    <div>
      <h3>{isTruncated ? `${name} (truncated)` : name}</h3>
      {text === '' ? <p class="muted">None</p> : <pre class="prewrap">{text}</pre>}
    </div>
  );
}

function PasswordDialog({ vm }: { vm: string }) {
  const [user, setUser] = useState('');
  const { fields, checked } = useNewPassword();

  async function save(): Promise<void> {
    await call('POST /v1/vms/:vm/agent/set-password', { vm, body: { user, password: checked() } });
    toast(`Set the password of ${user}`);
  }
  return (
    <Dialog title="Set a password in the guest" onSubmit={save}>
      <TextField label="User" required value={user} onChange={setUser} />
      {fields}
    </Dialog>
  );
}
