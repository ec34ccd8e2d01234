// The parts of the import form: the network cards, the files, and what is left out.

import type { ConversionReply } from '../../../../src/schema/vm/conversion.ts';
import { Badge } from '../../components/badge.tsx';
import {
  type Bound,
  binder,
  CheckField,
  NumberField,
  SelectField,
} from '../../components/fields.tsx';
import { EmptyState } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { itemsOf } from '../../given.ts';
import { type ChosenImage, ImageField } from '../../upload/image-field.tsx';
import { knownBridges, TrunkField } from '../vms/settings-fields.tsx';
import { isHardDisk, type NeededFile, openNeeded } from './import-plan.ts';

export interface CardChoice {
  readonly label: string;
  readonly network: string;
  /** A bridge, `user` or `none`; empty until it is chosen. */
  readonly to: string;
  /** Empty: that of the definition. */
  readonly vlan: string;
  readonly vlans: string;
}

const isBridge = (to: string) => !['', 'user', 'none'].includes(to);

export const cardChoicesOf = ({ networks, vm }: ConversionReply): CardChoice[] =>
  networks.map(({ label, network }, index) => {
    const { bridge = '', user, vlan = '', vlans = [] } = vm.nics?.[index] ?? {};
    return { label, network, to: user ? 'user' : bridge, vlan: `${vlan}`, vlans: vlans.join(', ') };
  });

/** `first` are the choices as the definition has them: a VLAN that was emptied is removed. */
export function networkMapping(cards: readonly CardChoice[], first: readonly CardChoice[]) {
  const entries = cards.flatMap(({ label, to, ...card }, index) => {
    if (to === '') return [];
    const options = (['vlan', 'vlans'] as const)
      .filter((key) => isBridge(to) && card[key] !== first[index]?.[key])
      .map((key) => `${key}=${itemsOf(card[key]).join() || 'none'}`);
    return [[label, [to, ...options].join()] as const];
  });
  return Object.fromEntries(entries);
}

export function CardMapping(props: Bound<CardChoice>) {
  const { label, network, to } = props.value;
  const bind = binder(props.value, props.onChange);
  const known = knownBridges();
  const bridges = [...new Set([...known, to])].filter(isBridge);
  const options = [
    ...(to === '' ? [{ value: '', label: 'Choose…' }] : []),
    ...bridges.map((name) => ({ value: name, label: `Bridge ${name}` })),
    { value: 'user', label: 'User-mode network (NAT)' },
    { value: 'none', label: 'Leave the card out' },
  ];
  const missing = isBridge(to) && !known.includes(to) ? ` No host has the bridge ${to}.` : '';
  return (
    <div class="grid fields">
      <SelectField
        label={`Network of ${label}`}
        hint={`It was on ${network}.${missing}`}
        options={options}
        {...bind('to')}
      />
      {isBridge(to) && (
        <NumberField label={`VLAN of ${label}`} min={1} max={4094} {...bind('vlan')} />
      )}
      {isBridge(to) && <TrunkField label={`Trunk of ${label}`} {...bind('vlans')} />}
    </div>
  );
}

export interface FileChoice {
  readonly needed: NeededFile;
  readonly image: ChosenImage;
  readonly isLeftOut: boolean;
}

function kindOf(needed: NeededFile): string {
  if (isHardDisk(needed)) return 'Disk';
  return { efivars: 'UEFI variables', tpm: 'TPM state' }[needed.disk] ?? 'CD-ROM';
}

export function FileMapping(props: {
  value: FileChoice;
  onChange: (change: Partial<FileChoice>) => void;
}) {
  const { needed, image, isLeftOut } = props.value;
  const { label, source, optional } = needed;
  return (
    <div class="finding import-file">
      <fieldset class="stack vm-group" disabled={isLeftOut}>
        <ImageField
          label={`${kindOf(needed)} (${label})`}
          hint={`${optional ? 'Optional. ' : ''}It was at ${source}`}
          open={(file) => openNeeded(needed, file)}
          value={isLeftOut ? null : image}
          onChange={(chosen) => props.onChange({ image: chosen })}
        />
      </fieldset>
      {(!optional || image !== null) && (
        <CheckField
          label={`Leave ${label} out`}
          value={isLeftOut}
          onChange={(value) => props.onChange({ isLeftOut: value })}
        />
      )}
    </div>
  );
}

type Omission = ConversionReply['omissions'][number];

const omissionColumns: readonly Column<Omission>[] = [
  {
    header: 'Device or setting',
    cell: ({ item, essential }) => (
      <>
        {item} {essential && <Badge tone="warning">The guest may need it</Badge>}
      </>
    ),
  },
  { header: 'Reason', cell: ({ reason }) => reason },
];

export function Omissions({ omissions }: Pick<ConversionReply, 'omissions'>) {
  return (
    <TableCard
      title="Left out or replaced"
      columns={omissionColumns}
      rows={omissions}
      rowKey={({ item, reason }) => `${item}: ${reason}`}
      empty={<EmptyState title="Nothing is left out" />}
    />
  );
}
