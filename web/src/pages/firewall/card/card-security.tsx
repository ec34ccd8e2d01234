// The filters and firewalls of a VM's cards in plain words, and the dialog that changes them while the guest runs.

import '../firewall.css';
import { Pencil } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { requestOf } from '../../../../../src/api/routes/call.ts';
import { meetsFilter, securityOf } from '../../../../../src/model/network/card-security.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { ApiError, call, path, send } from '../../../api/client.ts';
import { Button } from '../../../components/button.tsx';
import { Card, Facts } from '../../../components/card.tsx';
import { Dialog, openDialog } from '../../../components/dialog.tsx';
import { Notice } from '../../../components/states.tsx';
import { reportChange } from '../../vms/change-report.ts';
import { type CardContext, useCardContext } from './card-context.ts';
import { Effects, effectsOf, SecurityFields } from './security-fields.tsx';
import {
  securityChange,
  securityFormOf,
  securityRequest,
  staticAddressOf,
} from './security-values.ts';
import { type Effect, filterEffects, firewallEffect } from './security-words.ts';

type Nic = NonNullable<VmReply['spec']['nics']>[number];

/** The guest agent does not say which card has an address. */
function usedAddresses({ addresses, spec }: VmReply, nic: Nic): string[] {
  const assigned = staticAddressOf(spec.cloudInit?.ip?.[nic.name]) ?? [];
  return [...new Set([spec.nics?.length === 1 ? addresses : [], assigned].flat())];
}

function SecurityDialog({ vm, nic: first }: { vm: VmReply; nic: Nic }) {
  const [nic, setNic] = useState(first);
  const [form, setForm] = useState(securityFormOf(first));
  const context = useCardContext(vm.spec.project ?? '', vm);
  const required = context.project?.filter;
  const isEmpty = nic.filter === 'ip' && nic.addresses === undefined;
  const demands = {
    // A card may keep less than its project has come to require.
    required: meetsFilter(nic.filter, required) ? required : nic.filter,
    staticAddress: isEmpty ? undefined : staticAddressOf(vm.spec.cloudInit?.ip?.[nic.name]),
  };

  async function save(): Promise<void> {
    const change = securityChange(nic, securityRequest(form, demands));
    if (Object.keys(change).length === 0) return;
    const response = await send(requestOf('GET /v1/vms/:vm', { vm: vm.id }));
    const { spec } = (await response.json()) as VmReply;
    const fresh = spec.nics?.find(({ name, mac }) => name === nic.name && mac === nic.mac);
    if (fresh === undefined) throw new Error('Someone else has removed or replaced this card.');
    if (JSON.stringify(securityOf(fresh)) !== JSON.stringify(securityOf(nic))) {
      setNic(fresh);
      setForm(securityFormOf(fresh));
      throw new Error('Someone else has changed this card. The form now shows its new settings.');
    }
    const body = { nicSecurity: { [nic.name]: change } };
    const headers = { 'if-match': response.headers.get('etag') ?? '' };
    const changed = await call('PATCH /v1/vms/:vm', { vm: vm.id, body }, { headers }).catch(
      (error: unknown) => {
        if (!(error instanceof ApiError) || error.status !== 412) throw error;
        throw new Error('The VM was changed at the same moment. Save again.');
      },
    );
    reportChange(`Changed the filter and firewall of ${vm.name}/${nic.name}`, changed);
  }
  const fields = { value: form, onChange: setForm, used: usedAddresses(vm, nic), context, demands };
  const risks = effectsOf(fields).filter(({ isRisky }) => isRisky);
  return (
    <Dialog
      title={`Filter and firewall of ${vm.name}/${nic.name}`}
      warning={risks.length > 0 && <Effects effects={risks} isRisky />}
      onSubmit={save}
    >
      <SecurityFields {...fields} isRiskShown />
      {vm.power !== 'off' && (
        <p class="muted">The change applies at once, also to open connections.</p>
      )}
    </Dialog>
  );
}

const sentences = (effects: readonly Effect[]) =>
  effects.map(({ text, isRisky }) => (isRisky ? <strong>{text} </strong> : `${text} `));

const stateNotes = {
  current: '',
  behind: ' (this VM still has older rules than those below)',
  orphaned: ' (orphaned: only this VM has it)',
};

function CardFacts({ vm, nic, context }: { vm: VmReply; nic: Nic; context: CardContext }) {
  const { firewall } = nic;
  const groups = firewall?.groups.map((key, at) => {
    const group = context.groups.find((one) => one.key === key);
    const href = group && group.state !== 'orphaned' ? path`/firewall/${group.id}` : '/firewall';
    return [
      at > 0 && ', then ',
      <a href={href}>{group?.name ?? key}</a>,
      group && stateNotes[group.state],
    ];
  });
  // The agent also reports addresses that never leave the guest, such as Docker's. They matter only if all are blocked.
  const used = usedAddresses(vm, nic);
  const isCutOff = used.every((one) => filterEffects(nic, [one]).some(({ isRisky }) => isRisky));
  const filter = filterEffects(nic, isCutOff ? used : []);
  return (
    <Facts
      items={[
        [
          'Address filter',
          nic.filter ? sentences(filter) : 'None: the guest may send from any address.',
        ],
        firewall === undefined && ['Firewall', 'None: all connections are allowed.'],
        groups !== undefined && ['Firewall groups', groups.length > 0 ? groups : 'None'],
        firewall !== undefined && [
          'Incoming',
          sentences([firewallEffect(firewall, 'in', context.groups)]),
        ],
        firewall !== undefined && [
          'Outgoing',
          sentences([firewallEffect(firewall, 'out', context.groups)]),
        ],
      ]}
    />
  );
}

export function CardSecurity({ vm }: { vm: VmReply }) {
  const nics = (vm.spec.nics ?? []).filter(({ bridge }) => bridge !== undefined);
  const needsGroups = nics.some(({ firewall }) => firewall?.groups.length);
  const context = useCardContext(vm.spec.project ?? '', vm, { needsGroups });
  const { project } = context;
  const problemsOf = ({ name }: Nic) =>
    project?.violations.filter((one) => one.vm === vm.name && one.nic === name) ?? [];
  if (nics.length === 0) return null;
  return (
    <Card stacked title="Address filters and firewalls">
      {nics.map((nic) => (
        <div key={nic.name} class="card-security">
          <header class="row">
            <h3>
              {nic.name} <span class="muted">{nic.label}</span>
            </h3>
            <Button
              variant="quiet"
              icon={Pencil}
              needs="PATCH /v1/vms/:vm"
              label={`Edit the filter and firewall of ${nic.name}`}
              onClick={() => openDialog(<SecurityDialog vm={vm} nic={nic} />)}
            >
              Edit
            </Button>
          </header>
          <div class="stack">
            {problemsOf(nic).map(({ problem }) => (
              <Notice tone="warning">
                This card does not comply with project {project?.name}: it {problem}.
              </Notice>
            ))}
            <CardFacts vm={vm} nic={nic} context={context} />
          </div>
        </div>
      ))}
    </Card>
  );
}
