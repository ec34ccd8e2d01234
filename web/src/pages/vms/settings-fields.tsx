// The settings that both the creation and the editing of a VM offer.

import { Fragment } from 'preact';
import { type CardSecurity, hasSecurity } from '../../../../src/model/network/card-security.ts';
import { isPrivateBridge } from '../../../../src/model/network/private-networks.ts';
import { vmSettings } from '../../../../src/model/vm/settings/table.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { cluster } from '../../api/live.ts';
import { useResource } from '../../api/resource.ts';
import { refusal } from '../../api/session.ts';
import {
  type Bound,
  binder,
  CheckField,
  Folded,
  NumberField,
  namedOptions,
  type Option,
  SelectField,
  TextField,
} from '../../components/fields.tsx';
import { Notice } from '../../components/states.tsx';
import type { CardContext } from '../firewall/card/card-context.ts';
import { FoldedSecurity } from '../firewall/card/folded-security.tsx';
import { type Demands, securityFormOf } from '../firewall/card/security-values.ts';
import {
  type Card,
  type CloudInitForm,
  demandsOf,
  type Rules,
  userNetwork,
} from './form-values.ts';
import { cpusOf, type Machine } from './hardware/machine-values.ts';
import { UnattendField } from './unattend-field.tsx';

export const mebibyte = 2 ** 20;

export interface Settings {
  readonly name: string;
  readonly cpus: string;
  readonly memoryMiB: string;
  readonly priority: VmReply['spec']['priority'];
  readonly protected: boolean;
}

export function settingsRequest({ cpus, memoryMiB, ...rest }: Settings) {
  return { ...rest, cpus: Number(cpus), memoryBytes: Math.round(Number(memoryMiB) * mebibyte) };
}

export function SettingsFields({ value, onChange }: Bound<Settings>) {
  const bind = binder(value, onChange);
  return (
    <>
      <TextField label="Name" required {...bind('name')} />
      <div class="grid fields">
        <NumberField label="vCPUs" min={1} required {...bind('cpus')} />
        <NumberField label="Memory (MiB)" min={16} step="any" required {...bind('memoryMiB')} />
        <SelectField
          label="Restart priority"
          options={namedOptions(vmSettings.priority.type.choices)}
          {...bind('priority')}
        />
      </div>
      <CheckField
        label="Protect with HA"
        hint="Restart the VM on another host after a failure."
        {...bind('protected')}
      />
    </>
  );
}

/** Without those of private networks. */
export const knownBridges = (): string[] =>
  [...new Set(cluster.value?.hosts.flatMap((host) => host.capabilities?.bridges ?? []))].filter(
    (name) => !isPrivateBridge(name),
  );

const isBridge = (network: string): boolean => network !== '' && network !== userNetwork;

export const hasVlans = (network: string): boolean =>
  isBridge(network) && !isPrivateBridge(network);

/** These bridges, and the private networks. */
export function useNetworkOptions(bridges: readonly string[]): Option<string>[] {
  const { data = [] } = useResource('GET /v1/private-networks', { everyMs: Infinity });
  const own = data.filter(({ kind, bridge }) => kind === 'defined' || bridges.includes(bridge));
  const others = bridges.filter((name) => own.every(({ bridge }) => bridge !== name));
  return [
    ...others.map((name) => ({ value: name, label: `Bridge ${name}` })),
    ...own.map(({ name, bridge }) => ({ value: bridge, label: `Private network ${name}` })),
    { value: userNetwork, label: 'User-mode network (NAT)' },
  ];
}

type VlanProps = Bound<string> & Pick<CardContext, 'project'> & { label: string };

export function VlanField({ project, ...props }: VlanProps) {
  const isLimited = project !== undefined && !project.networks.includes('*');
  const hint = isLimited && {
    hint: `Project ${project.name} may use ${project.networks.join(', ') || 'no bridge'}.`,
  };
  return <NumberField min={1} max={4094} placeholder="None" {...hint} {...props} />;
}

export function TrunkField(props: Bound<string> & { label: string }) {
  return (
    <TextField
      placeholder="None"
      hint="VLANs that the guest tags itself, such as 10, 20-29."
      {...props}
    />
  );
}

interface CardsProps extends Bound<readonly Card[]> {
  readonly context: CardContext;
  readonly demands: Demands;
  /** The cards that the VM has already. Their filters and firewalls have a dialog of their own. */
  readonly present?: readonly CardSecurity[];
}

/** A row for each card, and an empty one that adds a card. */
export function CardFields({ value, onChange, context, demands, present = [] }: CardsProps) {
  const canAdd = value.at(-1)?.network !== '';
  const rows: readonly Card[] = canAdd ? [...value, { network: '', vlan: '' }] : value;
  const bridges = [...new Set([...knownBridges(), ...value.map(({ network }) => network)])];
  const offersUserMode = refusal({ role: 'admin' }) === null || bridges.includes(userNetwork);
  const options = [
    { value: '', label: 'None' },
    ...useNetworkOptions(bridges.filter(isBridge)),
  ].filter((option) => offersUserMode || option.value !== userNetwork);
  return (
    <>
      {rows.map((card, at) => {
        const bind = binder(card, (changed) => onChange(value.toSpliced(at, 1, changed)));
        return (
          <Fragment key={at}>
            <div class="grid fields">
              <SelectField
                label={`Network card ${at + 1}`}
                options={options}
                {...bind('network')}
              />
              {hasVlans(card.network) && (
                <>
                  <VlanField
                    label={`VLAN of card ${at + 1}`}
                    project={context.project}
                    {...bind('vlan')}
                  />
                  <TrunkField
                    label={`Trunk of card ${at + 1}`}
                    {...bind('vlans')}
                    value={card.vlans ?? ''}
                  />
                </>
              )}
            </div>
            {card.network === userNetwork && hasSecurity(present[at] ?? {}) && (
              <Notice tone="warning">
                The card loses its address filter and its firewall, which need a bridge.
              </Notice>
            )}
            {isBridge(card.network) && at >= present.length && (
              <FoldedSecurity
                summary={`Filter and firewall of card ${at + 1}`}
                context={context}
                demands={demandsOf(value, at, demands)}
                value={card.security ?? securityFormOf({})}
                onChange={bind('security').onChange}
              />
            )}
          </Fragment>
        );
      })}
    </>
  );
}

export function CloudInitFields({ value, onChange }: Bound<CloudInitForm>) {
  const bind = binder(value, onChange);
  return (
    <Folded summary="SSH key and address, for images with cloud-init or an answer file">
      <TextField label="SSH public key" {...bind('sshKey')} />
      <TextField
        label="Address of the first card"
        placeholder="DHCP"
        hint="With its prefix length, such as 192.0.2.50/24."
        {...bind('address')}
      />
      {value.address !== '' && (
        <div class="grid fields">
          <TextField label="Gateway" {...bind('gateway')} />
          <TextField label="Name servers" {...bind('dns')} />
        </div>
      )}
      <UnattendField {...bind('unattend')} />
    </Folded>
  );
}

export function RuleFields({ value, onChange }: Bound<Rules>) {
  const bind = binder(value, onChange);
  const hasSites =
    value.bySite || value.sites !== '' || cluster.value?.hosts.some(({ site }) => site !== null);
  return (
    <Folded summary="Placement and restart rules">
      <TextField
        label="Restart after"
        hint="VMs that must run before HA restarts this one, such as db, dns."
        {...bind('after')}
      />
      <TextField
        label="Anti-affinity groups"
        hint="VMs of one group run on different hosts where possible."
        {...bind('separate')}
      />
      {hasSites && value.separate !== '' && (
        <CheckField label="Keep these groups in different sites" {...bind('bySite')} />
      )}
      <TextField
        label="Together group"
        hint="VMs of this group run on one host."
        {...bind('together')}
      />
      <TextField label="Preferred hosts" hint="Such as h1, h2." {...bind('hosts')} />
      {hasSites && <TextField label="Preferred sites" hint="Such as east." {...bind('sites')} />}
      {value.hosts + value.sites !== '' && (
        <CheckField label="Run on no other host" {...bind('hostsRequired')} />
      )}
    </Folded>
  );
}

/** A topology sets the number of vCPUs. */
export function withMachine<Form extends { settings: Settings }>(form: Form, machine: Machine) {
  const cpus = `${cpusOf(machine) ?? form.settings.cpus}`;
  return { ...form, machine, settings: { ...form.settings, cpus } };
}
