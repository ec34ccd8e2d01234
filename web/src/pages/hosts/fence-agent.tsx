// A host's fence agent, with which HA switches the host off when it is silent. Only admins see it.

import {
  fenceAgentOptions,
  fencePrograms,
  optionsText,
  parseOptions,
} from '../../../../src/model/ha/fence-agent.ts';
import type {
  FenceAgentReply,
  FenceAgentTestReply,
} from '../../../../src/schema/cluster/fence-agents.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { refusal } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { confirm, Dialog, openDialog } from '../../components/dialog.tsx';
import { SelectField, TextField, useForm } from '../../components/fields.tsx';
import { toast } from '../../components/toast.tsx';

function tell({ host, problem, results }: FenceAgentTestReply): void {
  const failure = problem ?? results.find((it) => it.problem !== null)?.problem;
  if (failure) toast(failure, 'warning');
  else if (results[0] === undefined) toast('No other host is up to test the agent.', 'warning');
  else toast(`The fence agent works: the power of ${host} is ${results[0].power}.`);
}

function AgentDialog({ host, fenceAgent: before }: FenceAgentReply) {
  const [form, bind] = useForm({
    agent: before?.agent ?? 'fence_redfish',
    address: before?.address ?? '',
    username: before?.username ?? '',
    password: '',
    options: optionsText(before?.options ?? {}),
  });
  async function save(): Promise<void> {
    const options = parseOptions(form.options.split(/\s+/).filter(Boolean));
    const body = { ...form, address: form.address.trim(), options };
    tell(await call('PUT /v1/hosts/:host/fence-agent', { host, body }));
  }
  return (
    <Dialog title={`Fence agent of ${host}`} submitLabel="Save and test" onSubmit={save}>
      <p>
        HA may then switch {host} off when it is silent, which ends all of its guests. The test
        switches nothing off.
      </p>
      <SelectField
        label="Agent"
        options={fencePrograms.map((value) => ({ value, label: value }))}
        {...bind('agent')}
      />
      <TextField
        label="Address"
        hint="Of the host's management controller (BMC)."
        required
        {...bind('address')}
      />
      <TextField label="User name" required {...bind('username')} />
      <TextField
        label="Password"
        type="password"
        autocomplete="new-password"
        required
        {...bind('password')}
      />
      <TextField
        label="Options"
        hint={`Each as name=value: ${Object.keys(fenceAgentOptions[form.agent]).join(', ')}. A self-signed Redfish certificate needs ssl_insecure=1.`}
        {...bind('options')}
      />
    </Dialog>
  );
}

export function FenceAgentCard({ host }: { host: string }) {
  const route = 'GET /v1/hosts/:host/fence-agent';
  const { data } = useResource(route, { host, isEnabled: refusal(route) === null });
  if (data === undefined) return null;
  const { fenceAgent, problem } = data;
  const test = async () => tell(await call('POST /v1/hosts/:host/fence-agent/test', { host }));
  const remove = () =>
    confirm({
      title: `Remove the fence agent of ${host}?`,
      body: `If ${host} falls silent, its VMs on NFS 3 or a SAN then wait for an admin.`,
      action: 'Remove',
      run: () => call('DELETE /v1/hosts/:host/fence-agent', { host }),
    });
  const actions = (
    <>
      {fenceAgent && (
        <Button needs="POST /v1/hosts/:host/fence-agent/test" onClick={test}>
          Test
        </Button>
      )}
      <Button
        needs="PUT /v1/hosts/:host/fence-agent"
        onClick={() => openDialog(<AgentDialog {...data} />)}
      >
        {fenceAgent ? 'Change' : 'Set fence agent'}
      </Button>
      {fenceAgent && (
        <Button needs="DELETE /v1/hosts/:host/fence-agent" onClick={remove}>
          Remove
        </Button>
      )}
    </>
  );
  const badge = problem !== null && <Badge tone="warning">Not working</Badge>;
  return (
    <Card title="Fence agent" badge={badge} actions={actions}>
      {fenceAgent === null ? (
        <p class="muted">None. Only VMs with disks on NFS 3 or a SAN need one to restart.</p>
      ) : (
        <Facts
          items={[
            ['Agent', fenceAgent.agent],
            ['Address', fenceAgent.address],
            ['User name', fenceAgent.username],
            ['Options', optionsText(fenceAgent.options) || 'None'],
            problem !== null && ['Problem', problem],
          ]}
        />
      )}
    </Card>
  );
}
