// The choice of where new disks are created.

import type { StorageReply } from '../../../../src/api/schema/operations/storages.ts';
import { useResource } from '../../api/resource.ts';
import { SelectField } from '../../components/fields.tsx';

/** Empty: the default. */
export interface Placement {
  readonly storage: string;
  readonly policy: string;
}

export const defaultPlacement: Placement = { storage: '', policy: '' };

const once = { everyMs: Infinity, when: () => false };

export const useStorages = () => useResource<StorageReply[]>('/v1/storages', once).data ?? [];

const optionsOf = (items: readonly { name: string }[]) => [
  { value: '', label: 'Default' },
  ...items.map(({ name }) => ({ value: name, label: name })),
];

export function PolicyField(props: { value: string; onChange: (value: string) => void }) {
  const policies = useResource<{ name: string }[]>('/v1/policies', once).data ?? [];
  return <SelectField label="Storage policy" options={optionsOf(policies)} {...props} />;
}

/** Ceph has no policies, so choosing it clears the policy. */
export function PlacementFields(props: { value: Placement; onChange: (value: Placement) => void }) {
  const { value, onChange } = props;
  const storages = useStorages();
  const isCeph = (name: string) =>
    storages.find((one) => (name === '' ? one.isDefault : one.name === name))?.type === 'ceph';
  return (
    <>
      {storages.length > 1 && (
        <SelectField
          label="Storage"
          options={optionsOf(storages)}
          value={value.storage}
          onChange={(storage) => onChange({ storage, policy: isCeph(storage) ? '' : value.policy })}
        />
      )}
      {!isCeph(value.storage) && (
        <PolicyField value={value.policy} onChange={(policy) => onChange({ ...value, policy })} />
      )}
    </>
  );
}
