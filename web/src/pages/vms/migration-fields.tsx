// The fields for the target of a migration, and for the limits of one or of all.

import {
  downtimeRange,
  type MigrationLimits,
  maxBandwidthBytesPerSecond,
} from '../../../../src/model/ha/migration.ts';
import { faultText } from '../../../../src/model/network/guest-networks.ts';
import { cluster } from '../../api/live.ts';
import { type Bound, binder, NumberField, SelectField } from '../../components/fields.tsx';

/** In ms and MiB/s; empty if not set. */
interface LimitTexts {
  readonly downtime: string;
  readonly bandwidth: string;
}

export function limitsRequest({ downtime, bandwidth }: LimitTexts): MigrationLimits {
  return {
    ...(downtime !== '' && { maxDowntimeMs: Number(downtime) }),
    ...(bandwidth !== '' && { bandwidthBytesPerSecond: Math.round(Number(bandwidth) * 2 ** 20) }),
  };
}

export function MigrationFields(props: Bound<LimitTexts> & { isForCluster?: boolean }) {
  const { value, onChange, isForCluster = false } = props;
  const bind = binder(value, onChange);
  const inherited = "The cluster's limit";
  return (
    <>
      <NumberField
        label="Maximum downtime (ms)"
        hint="How long a busy guest may be paused for the rest of its memory."
        min={downtimeRange.minMs}
        max={downtimeRange.maxMs}
        required={isForCluster}
        placeholder={isForCluster ? '' : inherited}
        {...bind('downtime')}
      />
      <NumberField
        label="Bandwidth (MiB/s)"
        min={1}
        max={maxBandwidthBytesPerSecond / 2 ** 20}
        step="any"
        placeholder={isForCluster ? 'No limit' : inherited}
        {...bind('bandwidth')}
      />
    </>
  );
}

export function TargetField({ from, ...field }: Bound<string> & { from: string | null }) {
  const targets = (cluster.value?.hosts ?? [])
    .filter(({ name, memoryBytes }) => name !== from && memoryBytes > 0)
    .map(({ name, state, maintenance, capabilities }) => {
      const disabled = maintenance === true || !['master', 'connectedToMaster'].includes(state);
      const note = disabled
        ? 'not available'
        : capabilities?.networkFaults?.map((it) => faultText(it)).join('; ');
      return { value: name, label: note ? `${name} (${note})` : name, disabled };
    });
  return (
    <SelectField
      label="Target host"
      options={[{ value: '', label: 'The best other host' }, ...targets]}
      {...field}
    />
  );
}
